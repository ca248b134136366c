package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/web"
)

// operatorCounters are what operators and connectors count under names of their own.
var operatorCounters = []entry{
	{"bad_records_total", "records and rows that a source, operator or sink could not use, and dropped or sent to the dead-letter queue."},
	{"unparsed_records_total", "records that a table with `ignore-parse-errors` skipped."},
	{"expectation_violations_total", "rows that do not meet an `EXPECT` constraint of a view."},
	{"reloads_failed_total", "times that a lookup table could not be loaded again, so that its old rows stayed in use."},
	{"archive_records_written_total", "records that were committed to the archives of topics."},
	{"archive_records_read_total", "records that a Kafka source took from the archive of its topic."},
	{"erased_records_total", "records that a source dropped because of `weir erase`."},
	{"skipped_records_total", "records that a source skipped because of `weir errors skip`."},
	{"late_records_dropped_total", "late rows that a window or a pattern dropped."},
	{"late_records_joined_total", "late rows that a join accepted, although some of their matches may have expired."},
	{"future_records_total", "source rows whose event time was too far ahead of the clock to advance the watermark."},
	{"records_discarded_total", "rows that reached a discarding sink."},
	{"timers_dropped_at_end_total", "timers that were not set at the end of the input, because they would have kept setting themselves."},
	{"cache_hits_total cache_misses_total", "lookups of an asynchronous call that its cache did and did not answer."},
	{"calls_started_total calls_finished_total", "rows for which an asynchronous call was started, and for which its last try has ended."},
	{"retractions_matched_by_key_total", "retractions that differed from the stored row and were matched by its key."},
	{"deferred_rows_total", "rows that were sorted by key on disk, because the state grew quickly or kept spilling."},
	{"unmatched_retractions_total early_retractions_total", "retractions that found no row, and those of them whose row arrived afterwards."},
	{"partial_matches_dropped_total", "partial matches that a pattern dropped, for example because its rule changed."},
	{"rules_refused_total", "times that a pattern skipped an invalid rule."},
	{"skipped_files_total skipped_folders_total",
		"files and folders that a `files` source found and [did not read](../connectors/files.md#skipped-files)."},
	{"resent_files_total", "times that a `files` source found a file overwritten after it had read it."},
	{"possible_cascades_total", "MySQL events that a foreign key may have cascaded to a captured table."},
	{"standby_rows_total", "rows that went to a failover sink."},
	{"http_retries_total", "requests that the HTTP source retried."},
	{"fetch_requests_total produce_requests_total", "fetch and produce requests sent to Kafka."},
	{"truncated_changes_total", "changes that arrived after Debezium's later `TRUNCATE`."},
	{"tombstones_total", "Kafka records with a null value that the source dropped."},
	{"resent_records_total", "records that the Kafka sink sent again in smaller batches, because a batch was too large."},
	{"rescued_records_total", "rows of which a Delta sink keeps a value in the column `_rescued`, because no column holds it."},
	{"restamped_records_total", "records whose Kafka timestamp is the time of writing, because the topic does not allow their event time."},
	{"rewritten_records_total", "records that the Kafka sink wrote again, because their transaction was aborted before it could commit."},
	{"sink_files_total sink_bytes_total", "data files and bytes that the Delta sink wrote."},
	{"sink_compactions_total sink_compacted_files_total", "compactions that the Delta sink committed, and the files that they replaced."},
}

var metricLabels = []entry{
	{"pipeline", "the pipeline name of the job."},
	{"operator", "the name of the operator. In a flow, that is a source, a step or a sink."},
	{"subtask", "the index of the subtask, from 0."},
	{"node", "the name of the task manager, which is empty in `weir dev`. With `role`, the name of any node."},
	{"role", "`job manager` or `task manager`."},
	{"folder", "the first folder of the node on that disk."},
	{"dataset", "a table, a topic or another output of a project, as `weir status` names it."},
	{"project", "the name of the project."},
	{"phase", "the phase of the job, as `weir list` shows it."},
	{"kind", "`behind`, `records_rejected`, `job_blocked`, `retractions_dropped` or `submitter_unknown`, as in " +
		"`weir status`. With `dataset`, the kind of a finding."},
	{"input", "the input or split that holds back the watermark."},
	{"class", "`write` or `read`, which object stores price differently."},
	{"load", "`idle` or `busy`, as in `weir status`."},
	{"key", "the hot key."},
}

// metricSections are the titles of the page's sections, by the prefixes of their metrics.
var metricSections = []entry{
	{"weir_job_manager_ weir_task_manager_ weir_task_managers_ weir_node_", "Cluster"},
	{"weir_job_", "Jobs"},
	{"weir_checkpoint_", "Checkpoints"},
	{"weir_operator_ weir_source_ weir_sink_", "Operators"},
	{"weir_subtask_", "Subtasks"},
	{"weir_dataset_", "Datasets"},
}

func TestReferenceMetrics(t *testing.T) {
	t.Parallel()
	counters := slices.DeleteFunc(findInSource(t, "", `"([a-z]\w*_total)"`), func(name string) bool { return strings.HasPrefix(name, "weir_") })
	checkDocumented(t, "operatorCounters", counters, namesOf(operatorCounters))
	for _, name := range findInSource(t, "", `NewDesc\("(\w+)",`) {
		t.Errorf("declare the metric %s with declareMetric, so that it is documented", name)
	}
	var labels []string
	rows := make([]string, len(metricSections))
	for _, m := range web.Metrics() {
		labels = append(labels, m.Labels...)
		i := slices.IndexFunc(metricSections, func(s entry) bool {
			return slices.ContainsFunc(strings.Fields(s.names), func(prefix string) bool { return strings.HasPrefix(m.Name, prefix) })
		})
		if i < 0 || m.Help == "" {
			t.Fatalf("%s needs a description, and a prefix that is in metricSections", m.Name)
		}
		rows[i] += fmt.Sprintf("\n| `%s` | %s | %s | %s |", m.Name, m.Kind(), strings.Join(m.Labels, ", "), markdown(m.Help))
	}
	checkDocumented(t, "metricLabels", labels, namesOf(metricLabels))

	p := newReferencePage("Metrics")
	p.Prose("`GET /metrics` at the address of the REST API returns these metrics in Prometheus' text format, together with " +
		"the standard `go_*` and `process_*` metrics of the process. If the cluster requires authentication, the request needs the viewer role.\n\n" +
		"Scrape every job manager. Only the leader reports jobs and task managers, so nothing is counted twice. " +
		"A job that has ended keeps only `weir_job_phase`. [Monitoring](monitoring.md) describes the other ways to observe a job.")
	p.Block("## Labels")
	listEntries(p, "NAME", metricLabels)
	for i, s := range metricSections {
		p.Block("## " + s.text)
		p.Block("| Metric | Type | Labels | Meaning |\n|---|---|---|---|" + rows[i])
	}
	p.Block("## Counters of operators and connectors")
	p.Prose("These counters have the labels `pipeline` and `operator`, and appear once an operator has counted something. " +
		"`weir info` shows them too. A Go job adds its own with the `Count` method of an operator's context, and they get the same prefix.")
	listEntries(p, "weir_operator_NAME", operatorCounters)
	checkReferencePage(t, "metrics.md", p)
}
