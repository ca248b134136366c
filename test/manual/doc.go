// Package manual tests the documentation. It has no code but tests; run them with
//
//	go test ./test/manual
//
// The tests check the links, the line lengths, the table cells and the weir commands of every Markdown file. They
// also check the code blocks of README.md and docs, except those of docs/rfc and docs/internals/format. Every block names its
// language, which says how it is checked:
//
//	yaml                   a complete flow, DAG, or configuration file of a job manager or task manager
//	yaml fragment=steps    a list of steps, which the test puts into a flow
//	yaml fragment=source   top-level keys of a flow, which the test completes; fragment=sink is the same
//	yaml fragment=tasks    tasks, which the test puts into a DAG
//	python                 an Airflow DAG file; "python fragment" is not checked
//	sql                    statements, run in page order against one empty lake per page
//	sql job                an SQL job, which is checked; a yaml block named JOB.test.yaml has its tests
//	sh                     commands; every weir command and flag in them must exist
//
// TestSize limits the words of the README, the tutorial and each guide.
//
// The tests of a flow are run. A block whose first line is a comment with a file name, such as "# orders.yaml", is
// saved under that name, so that other blocks of the page can refer to it.
//
// The pages that walkthroughs lists are also executed from top to bottom in an empty folder. There, a text block that
// follows an sh block is its expected output, in which "…" stands for text that varies. The part
// faults executes the runbook and the tutorial's first month in the same way, with clusters of several processes.
//
// Concurrency, durability: none.
package manual
