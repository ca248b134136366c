// Package suite reads, generates, records and runs the files of the logic tests. ../README.md describes their format.
//
// A judge, such as real Spark, gives a case its answer. A place, such as batch SQL, must compute the same one. This
// package has only the evaluator as a place, so that its test binary links neither DuckDB nor the engine.
//
// Concurrency: no type is safe for concurrent use. Durability: none.
package suite
