// Package packs stores the code of jobs on a node and in the checkpoint store.
//
// A pack is one file with the code of a job: a Go plugin, an executable, a flow or an SQL job. It corresponds to a
// job's JAR in Flink, and this package to Flink's BLOB server and cache. A pack is named by the checksum of its code.
// Each node has a Loader with a local folder of packs. The leader also has a Library, which copies packs to the
// checkpoint store, where task managers and later leaders fetch them.
//
// Concurrency: a Loader and a Library may be used from any goroutine.
//
// Durability: a local copy is written to a temporary file and then renamed. It is verified whenever it is kept or
// fetched.
package packs
