// Package replay reads the inputs of a streaming query for a batch query, and says in which ways the job's result may
// differ from the batch result.
//
// A source is read by its own driver and decoded by the job's own operators, so that both agree on what is a bad record.
//
// Concurrency: each call runs on its caller's goroutine. Durability: none. No offset is committed and no file is moved.
package replay
