apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [pd.yaml, store.yaml]
images:
  # Set these to the image that you built from ../Dockerfile and pushed.
  - name: rutile
    newName: rutile
    newTag: latest
