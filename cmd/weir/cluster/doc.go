// Package cluster has the commands that start and administer a cluster of several processes: weir jobmanager,
// taskmanager, ca, nodes, token, audit, history and recover.
//
// Concurrency: a process runs one node, which locks its folder.
//
// Durability: package node keeps the data of a node. weir ca writes keys to its own folder.
package cluster
