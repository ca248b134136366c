// Package intake reads whole files as batches. A Source has the rows of Parquet, CSV and JSON files for a Delta table,
// and tells the formats apart by their content. Decode and SampleCSV also serve batch SQL and weir infer.
//
// Concurrency: a Source is read by one goroutine at a time. Durability: none; an error
// ends the rows, and the caller commits none of them.
package intake
