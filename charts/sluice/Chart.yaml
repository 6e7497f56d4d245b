apiVersion: v2
name: sluice
description: A Kubernetes operator for distributed rate limiting, API quotas and concurrency limits, without Redis
type: application
version: 0.11.0  # of this release or, between releases, of the next one
appVersion: latest  # the tag of the images; helm package --app-version says a release
kubeVersion: ">=1.30.0-0"
home: https://github.com/sluice-dev/sluice
sources: [https://github.com/sluice-dev/sluice]
keywords: [rate-limit, rate-limiting, quota, concurrency-limit, gateway-api, envoy, operator]
