// Package pypipeline translates pipelines in Python to the SQL of pipelines, so that nothing after it knows of Python.
// docs/reference/streaming-sql/pipelines.md is the manual.
//
// A Python process runs the files, and writes a statement for each dataset and flow. It asks this package for the SQL
// of each DataFrame, which package frames makes from its plan. That needs the columns of the DataFrame's inputs, so
// the caller in turn asks for the statements of those that are declared in Python:
//
//	Finish -> Python: "query" -> Options.Describe -> Define -> Python: "query" -> ..
//
// Each statement stands on the line of its declaration, so the compiler's mistakes have the lines of the Python file.
//
// Concurrency: a Session belongs to one goroutine. Durability: none; a job stores the SQL.
package pypipeline
