// Package jobmem counts the memory of the jobs that share a process, so that one of them cannot end the others.
//
// A process has a Pool, each attempt of a job an Account in it, and each operator of a subtask an Operator in that.
// Whatever can grow tells a Reservation its size. Memory is of two kinds:
//
//   - Spillable memory, such as a cache or a write buffer, never fails a job. Its holder gives it up under Pressure.
//   - Pinned memory, such as the state of one key, cannot be given up. A job is warned when that exceeds its limit.
//     When that of all jobs exceeds the limit of the process, the job with the most of it fails.
//
// A nil Operator and its reservations count nothing, so code that also runs outside a task manager needs no checks.
//
// Concurrency: any goroutine may call any method. Durability: none.
package jobmem
