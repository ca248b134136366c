// Package cluster runs a cluster and a broker in the process of a test.
//
// It links the whole engine, which makes a test binary slow to link. Tests that need it therefore belong in
// test/jobs, unless their package links the engine anyway.
//
// Concurrency: a Cluster or Broker belongs to one test, which it fails at an error and with which it ends.
//
// Durability: a Cluster keeps its folder across Restart. A Broker keeps its topics in memory.
package cluster
