// Package local is the main function of a program that is one Go job, such as the executable of a static pack.
//
// The program runs its job in a cluster of one process. To control a cluster from Go, start weir dev and use package
// api.
//
// Concurrency: Main is called once, and does not return.
//
// Durability: the Raft log and the checkpoints lie in the program's data folder. A killed process loses nothing that
// was complete, because the next start with the same folder resumes the job.
package local
