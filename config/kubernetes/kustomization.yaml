# zkpnet on Kubernetes: `kubectl apply -k config/kubernetes`. docs/kubernetes.md says what to create
# before.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: zkpnet

resources:
  - namespace.yaml
  - coordinators.yaml
  - workers.yaml
  - gateways.yaml
  - network.yaml

# Your registry, and the release.
images:
  - name: zkp-coordinator
    newName: registry.example/zkp-coordinator
    newTag: "0.4.0"

# The names get a hash of the files. So a changed file restarts the pods, one after the other.
configMapGenerator:
  - name: coordinator
    files: [zkpnet/coordinator.yaml]
  - name: worker
    files: [zkpnet/worker.yaml]
  - name: gateway
    files: [zkpnet/gateway.yaml]
