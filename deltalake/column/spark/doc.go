// Package spark converts single values as Apache Spark does: casts, date patterns, time zones and letter case.
//
// Queries, flows and the rules of tables share it, so that one expression has one value everywhere. Its functions are
// safe for concurrent use.
package spark
