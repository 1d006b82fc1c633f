apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {x509: {clientCAFile: ca.crt}}
tlsCertFile: server.crt
tlsPrivateKeyFile: server.key
clusterDNS: [10.244.0.1]
clusterDomain: cluster.local
# The machine stays as it is.
protectKernelDefaults: true
failSwapOn: false
volumePluginDir: /var/lib/volume-plugins
# The defaults need CAP_SYS_RESOURCE, which root may lack.
oomScoreAdj: 0
maxOpenFiles: 20000
# A disk that builds have filled evicts no pod, and costs no image: none could be pulled again.
evictionHard: {memory.available: 100Mi}
imageGCHighThresholdPercent: 100
