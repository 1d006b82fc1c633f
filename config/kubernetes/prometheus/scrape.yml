# Add this to `scrape_configs` of your Prometheus. The jobs get the names that
# docker/prometheus/alerts.yml and the dashboards expect.
- job_name: zkpnet
  kubernetes_sd_configs:
    - role: pod
      namespaces: { names: [zkpnet] }
  # Coordinators serve HTTPS with one shared certificate. Give Prometheus a copy of tls/ca.pem.
  tls_config:
    ca_file: /etc/prometheus/zkpnet/ca.pem
    server_name: coordinator-0.coordinator
  relabel_configs:
    - source_labels: [__meta_kubernetes_pod_label_app, __meta_kubernetes_pod_container_port_name]
      regex: zkpnet;http
      action: keep
    - source_labels: [__meta_kubernetes_pod_label_role]
      replacement: zkpnet-$1
      target_label: job
    - source_labels: [__meta_kubernetes_pod_label_role]
      regex: coordinator
      replacement: https
      target_label: __scheme__
    - source_labels: [__meta_kubernetes_pod_name]
      target_label: instance
    - source_labels: [__meta_kubernetes_namespace]
      target_label: namespace
