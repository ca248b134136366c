// Package sqljob makes a job of an SQL file. docs/reference/streaming-sql/jobs.md is the manual.
//
// Package sql/streaming compiles the text once, when the pack is built. From then on the job is its stored plan, which
// task managers lower as it is. When the text changes, Job.Upgrade has package change decide which state the new
// plan can keep, and which views are rebuilt beside the old ones.
//
// Concurrency: a Job does not change after Configure. Durability: Job.Text is what its pack keeps
// (docs/internals/format/sql-job.md).
package sqljob
