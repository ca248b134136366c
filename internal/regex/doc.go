// Package regex compiles and caches regular expressions with Java's meaning, which Spark, Flink and NiFi have, and
// with RE2's, which released flows have.
//
// Concurrency: compiled expressions and caches are safe for concurrent use.
//
// Durability: none.
package regex
