// Package airflowstates compares the states of tasks and runs with those of real Airflow, on seeded random DAGs.
//
// testdata/generate.py writes the DAG files, and testdata/oracle.py runs them in Airflow. A quick test replays a
// recording of that against the scheduler's state machine. The tests of the part airflow make the recording again
// (-rewrite saves it), and run the same files in a cluster.
//
// Concurrency and durability: none; the package has only tests.
package airflowstates
