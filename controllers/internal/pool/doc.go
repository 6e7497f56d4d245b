// Package pool reconciles EnforcerPools. A pass applies the objects that run the enforcers (workload.go, with package
// controllers/workload), keeps the gossip keys (keys.go), publishes the valid policies in ConfigMaps (document.go), and writes the
// status (status.go). controller.go has the order of these steps. A step that has to run again at some time calls wakeIn.
package pool
