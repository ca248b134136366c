// Package pack builds and opens packs. A pack is the deployable file of a job, like a job's JAR in Flink: its code, and
// a manifest with what the cluster must know before it runs that code.
//
// A pack is a zip file (.wj) with manifest.json, optionally signature.json, and one of these:
//
//	job.so     a Go plugin, which only the weir executable that it was built for can load
//	job        an executable that contains the job and a worker (a static pack), for any weir
//	flow.yaml  a flow
//	job.json   an SQL job
//
// Build runs the Go toolchain with the settings of that weir (toolchain.go), in a workspace that gives the job the same
// packages (workspace.go). It compares the modules that both link (clash.go), and loads the result once in a scratch
// process to get the job's graph (inspect.go).
//
// Concurrency: Build, Open and the methods of a Loader may be called from any goroutine.
//
// Durability: a pack appears whole under its name, or not at all.
package pack
