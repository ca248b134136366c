// Package frames turns the plans of DataFrames into syntax trees in Spark's dialect.
//
// It has no evaluator, functions or type rules: it asks package resolve for the columns of each node.
//
// Concurrency: a Translator belongs to one goroutine. Durability: none; all I/O is behind Env.
package frames
