// Package pyspark is weir run for a PySpark script. It replaces this process by Python with the embedded launcher,
// which starts a private Spark Connect server, or it calls spark-submit. docs/reference/pyspark.md is the manual.
//
// Concurrency: one script in a process. Durability: none.
package pyspark
