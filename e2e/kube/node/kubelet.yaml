# The kubelet of one node. @NAME@ is filled in by cluster.sh.
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
failCgroupV1: false # Kubernetes 1.35 and newer refuse cgroup v1 otherwise
failSwapOn: false
oomScoreAdj: 0
cgroupDriver: cgroupfs
cgroupRoot: /@CGROUP@
cgroupsPerQOS: true
enforceNodeAllocatable: [pods]
containerRuntimeEndpoint: unix://@RUN_DIR@/containerd.sock
authentication:
  anonymous: { enabled: false }
  webhook: { enabled: true }
  x509: { clientCAFile: "@PKI@/ca.crt" }
authorization: { mode: Webhook }
tlsCertFile: "@PKI@/@NODE@.crt"
tlsPrivateKeyFile: "@PKI@/@NODE@.key"
clusterDomain: cluster.local
clusterDNS: ["@CONTROL_IP@"]
resolvConf: "@NODE_DIR@/resolv.conf"
podLogsDir: "@NODE_DIR@/podlogs"
volumePluginDir: "@NODE_DIR@/volplugins"
# An image cannot be pulled again: never collect one.
imageGCHighThresholdPercent: 100
imageGCLowThresholdPercent: 99
# The disk is the machine's own: a build beside the tests that nearly fills it for a moment is no reason to take no pods.
evictionHard: { memory.available: 200Mi, nodefs.available: 200Mi, nodefs.inodesFree: 1%, imagefs.available: 200Mi }
evictionPressureTransitionPeriod: 5s
nodeStatusUpdateFrequency: 5s
nodeLeaseDurationSeconds: 10
crashLoopBackOff: { maxContainerRestartPeriod: 5s }
