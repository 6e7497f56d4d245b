apiVersion: v2
name: sluice
description: Global rate limits for a Kubernetes cluster, declared with kubectl and enforced without Redis
type: application
version: 0.8.0  # of this release or, between releases, of the next one
appVersion: latest  # the tag of the images; helm package --app-version says a release
kubeVersion: ">=1.30.0-0"
home: https://github.com/sluice-dev/sluice
sources: [https://github.com/sluice-dev/sluice]
keywords: [rate-limit, envoy, operator]
