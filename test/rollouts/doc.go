// Package rollouts replaces real enforcers that have a full table, and only the CPU that a pod requests. It needs root on Linux,
// because control groups limit the CPU. The enforcers have the settings of a default pod, and the steps of a rollout have
// the timings of the manager's workloads.
package rollouts
