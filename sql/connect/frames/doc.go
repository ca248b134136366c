// Package frames turns the plans of DataFrames into syntax trees in Spark's dialect.
//
// It has no evaluator, functions or type rules. It knows which column a name means, and asks package resolve for the
// name and the type of each expression alone, so that the work is linear in the plan.
//
// Calls share a SELECT until one reads what that SELECT computes. A subquery lists a column when an outer one first
// reads it, which is also how a filter or a sort reaches a column that was dropped.
//
//	t.filter("a > 0").withColumn("a", col("a") * 2).sort("a").select("b")
//	=> SELECT `b#1` AS b FROM (SELECT _t1.a * 2 AS `a#2`, _t1.b AS `b#1` FROM t AS _t1 WHERE _t1.a > 0) ORDER BY `a#2`
//
// Concurrency: a Translator belongs to one goroutine. Durability: none; all I/O is behind Env.
package frames
