domain: web
descriptors:
- {key: user, detailed_metric: true, rate_limit: {unit: week, requests_per_unit: 100}}
- {key: user, value: "o'brien", rate_limit: {unlimited: true}}
- {key: user, value: "bot-*", share_threshold: true, rate_limit: {unit: second, requests_per_unit: 0}}
- {key: huge, rate_limit: {unit: day, requests_per_unit: 4294967295}}
- key: generic_key
  value: 1
  descriptors:
  - {key: generic_key, value: b, shadow_mode: true, rate_limit: {unit: minute, requests_per_unit: 5}}
