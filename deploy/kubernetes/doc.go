// Package kubernetes tests the Helm chart and the Dockerfile. It has no code but tests; run them with
//
//	make test-releases
//
// etcd, the API server, the controller manager and Helm are real, so real controllers create the pods, pace the rolling
// updates and enforce the disruption budgets. The tests play the kubelet and the network. They run each pod's command as
// a process, with its variables, volumes, probes, preStop hook and grace period. Only two things are translated: a path
// in a volume becomes a path in a temporary folder, and a host name or 0.0.0.0 becomes a loopback address.
//
// There is no container runtime, so users, resource limits and the read-only root file system are validated but not
// enforced.
//
// Concurrency, durability: none.
package kubernetes
