package web

import (
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/weirstream/weir/connectors/failover"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
)

// metricsHandler serves the figures of the jobs that this process leads, of the task
// managers that run them, and the process's own, in Prometheus' text format. Every job
// manager answers for itself: leading returns nil where another leads. Hot keys are
// data of users, and named only with keys.
func metricsHandler(leading func() *jobmanager.Manager, keys bool, more ...prometheus.Collector) http.Handler {
	reg := prometheus.NewRegistry()
	reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), jobCollector{leading, keys})
	reg.MustRegister(more...)
	return promhttp.HandlerFor(reg, promhttp.HandlerOpts{})
}

// jobCollector reads the job manager's view at each scrape.
type jobCollector struct {
	leading func() *jobmanager.Manager
	keys    bool
}

// A Metric is a declaration that the generator of docs/reference/metrics.md can read; a prometheus.Desc is opaque.
type Metric struct {
	Name, Help string
	Labels     []string
	desc       *prometheus.Desc
}

// Kind returns counter, gauge or histogram.
func (m Metric) Kind() string {
	switch {
	case m.desc == epochHeld:
		return "histogram"
	case strings.HasSuffix(m.Name, "_total"):
		return "counter"
	}
	return "gauge"
}

// Metrics returns the metrics that have a fixed name.
func Metrics() []Metric { return slices.Clone(declaredMetrics) }

// declaredMetrics does not change once the package's variables are initialized.
var declaredMetrics []Metric

func declareMetric(name, help string, labels []string) *prometheus.Desc {
	desc := prometheus.NewDesc(name, help, labels, nil)
	declaredMetrics = append(declaredMetrics, Metric{name, help, labels, desc})
	return desc
}

var (
	operatorLabels = []string{"pipeline", "operator"}
	rowsIn         = declareMetric("weir_operator_rows_in_total", "Rows that entered the operator.", operatorLabels)
	rowsOut        = declareMetric("weir_operator_rows_out_total", "Rows that left the operator.", operatorLabels)
	lagRecords     = declareMetric("weir_source_lag_records", "Consumer lag: records that are known to be waiting in the source.", operatorLabels)
	watermarkSecs  = declareMetric("weir_operator_watermark_seconds", "The operator's watermark, in seconds since 1970.", operatorLabels)
	heldBackBy     = declareMetric("weir_operator_watermark_held_back", "1 for the input or split that holds back the operator's watermark.", append(operatorLabels, "input"))
	stateBytes     = declareMetric("weir_operator_state_bytes", "Bytes of the operator's state that are in memory.", operatorLabels)
	jobMemory      = declareMetric("weir_job_memory_bytes",
		"Memory that is counted for the job, on all its task managers together.", []string{"pipeline"})
	busyRatio    = declareMetric("weir_operator_busy_ratio", "Fraction of time that the operator's busiest subtask was working.", operatorLabels)
	heldRatio    = declareMetric("weir_operator_backpressured_ratio", "Fraction of time that the operator's most backpressured subtask was blocked on its output.", operatorLabels)
	hotKeyRatio  = declareMetric("weir_operator_hot_key_ratio", "Fraction of a subtask's rows that have one hot key, or 0 if no key has most rows. The command weir why names the key.", operatorLabels)
	epochNumber  = declareMetric("weir_checkpoint_last_epoch", "Number of the newest completed checkpoint.", []string{"pipeline"})
	epochSeconds = declareMetric("weir_checkpoint_last_duration_seconds", "Duration of the newest completed checkpoint.", []string{"pipeline"})
	epochBytes   = declareMetric("weir_checkpoint_last_new_bytes", "Bytes uploaded for the newest completed checkpoint.", []string{"pipeline"})
	epochHeld    = declareMetric("weir_checkpoint_held_seconds", "Time for which a checkpoint paused a subtask's processing.", []string{"pipeline"})
	epochTaken   = declareMetric("weir_checkpoint_last_completed_seconds", "When a checkpoint was last completed, or skipped because the job was idle, in seconds since 1970.", []string{"pipeline"})
	epochsFailed = declareMetric("weir_checkpoint_failed_total", "Checkpoints that were aborted, for example by a timeout, a failed upload or a restart. A new leader counts from 0.", []string{"pipeline"})
	standby      = declareMetric("weir_sink_standby", "Which sink of a failover chain is active: 0 for the primary sink, 1 for its failover sink, and so on.", operatorLabels)
	jobIdle      = declareMetric("weir_job_idle", "1 while the job skips checkpoints because nothing changes.", []string{"pipeline"})
	restarts     = declareMetric("weir_job_restarts_total", "Restarts of the job.", []string{"pipeline"})
	phase        = declareMetric("weir_job_phase", "1 for the current phase of the pipeline's newest job.", []string{"pipeline", "phase"})

	jobProblem = declareMetric("weir_job_problem", "1 while the job has a problem of this kind, and otherwise 0.",
		[]string{"pipeline", "kind"})

	subtaskLabels = append(operatorLabels, "subtask", "node")
	subtaskIn     = declareMetric("weir_subtask_rows_in_total", "Rows that entered the operator in this subtask, since the job's last restart.", subtaskLabels)
	subtaskOut    = declareMetric("weir_subtask_rows_out_total", "Rows that left the operator in this subtask, since the job's last restart.", subtaskLabels)
	subtaskState  = declareMetric("weir_subtask_state_bytes", "Bytes of the operator's state that this subtask has in memory.", subtaskLabels)
	subtaskBusy   = declareMetric("weir_subtask_busy_ratio", "Fraction of time that the subtask was working.", subtaskLabels)
	subtaskHeld   = declareMetric("weir_subtask_backpressured_ratio", "Fraction of time that the subtask was blocked on its output by backpressure.", subtaskLabels)
	subtaskHotKey = declareMetric("weir_subtask_hot_key_ratio", "Fraction of the subtask's rows that have this hot key. It is reported only with --metrics-keys.", append(slices.Clip(subtaskLabels), "key"))

	leads        = declareMetric("weir_job_manager_leads", "1 on the leading job manager and 0 on the others, which report no metrics of jobs.", nil)
	nodeSlots    = declareMetric("weir_task_manager_slots", "Task slots of the task manager.", []string{"node"})
	nodeSubtasks = declareMetric("weir_task_manager_subtasks", "Subtasks that are running on the task manager.", []string{"node"})

	nodesNeeded = declareMetric("weir_task_managers_needed",
		"Task managers that the jobs need for their slots and their busy time. Scale the cluster by it.", nil)
)

// counted describes what operators and connectors count by a name of their own, such as
// late_records_dropped_total.
func counted(name string) *prometheus.Desc {
	return prometheus.NewDesc("weir_operator_"+name, "Counted by the operator or its connector.", operatorLabels, nil)
}

func (c jobCollector) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(c, ch) }

func (c jobCollector) Collect(ch chan<- prometheus.Metric) {
	jobs := c.leading()
	if jobs == nil {
		gauge(ch, leads, 0)
		return
	}
	gauge(ch, leads, 1)
	gauge(ch, nodesNeeded, float64(jobs.TaskManagersNeeded()))
	run := jobs.Subtasks()
	for _, n := range jobs.Nodes() {
		gauge(ch, nodeSlots, float64(n.Slots), n.Name)
		gauge(ch, nodeSubtasks, float64(run[n.Name]), n.Name)
	}
	newest := map[dataflow.Pipeline]jobmanager.Info{}
	for _, j := range jobs.Jobs() {
		newest[j.Pipeline] = j
		if !j.Phase.Terminal() {
			collectJob(ch, &j)
			collectSubtasks(ch, string(j.Pipeline), jobs.SubtasksOf(j.ID), c.keys)
		}
	}
	for p, j := range newest {
		gauge(ch, phase, 1, string(p), string(j.Phase))
	}
}

func collectJob(ch chan<- prometheus.Metric, j *jobmanager.Info) {
	p := string(j.Pipeline)
	counter(ch, restarts, float64(j.Restarts), p)
	gauge(ch, jobMemory, float64(j.Memory()), p)
	counter(ch, epochsFailed, float64(j.Aborted), p)
	collectRequests(ch, j)
	idle := 0.0
	if j.Idle() {
		idle = 1
	}
	gauge(ch, jobIdle, idle, p)
	problems := map[jobmanager.ConditionKind]float64{}
	for _, c := range j.Conditions {
		problems[c.Kind] = 1
	}
	for _, kind := range jobmanager.ConditionKinds() {
		gauge(ch, jobProblem, problems[kind], p, string(kind))
	}
	ch <- prometheus.MustNewConstHistogram(epochHeld, j.Held.Count, j.Held.Sum, j.Held.Buckets, p)
	for _, s := range slices.Backward(j.Checkpoints) {
		if s.Status == "completed" || s.Status == "finished" {
			gauge(ch, epochNumber, float64(s.Epoch), p)
			gauge(ch, epochSeconds, s.Duration.Seconds(), p)
			gauge(ch, epochBytes, float64(s.NewBytes), p)
			gauge(ch, epochTaken, float64(max(s.Started.Add(s.Duration).UnixMilli(), j.IdleAsOf.UnixMilli()))/1e3, p)
			break
		}
	}
	for _, op := range j.Plan.Graph.Operators {
		if op.Connector != nil && strings.HasPrefix(op.Connector.Kind, failover.KindPrefix) {
			gauge(ch, standby, float64(j.Bypassed[op.Name]), p, string(op.Name))
		}
	}
	for _, o := range j.Operators {
		op := string(o.Operator)
		counter(ch, rowsIn, float64(o.In), p, op)
		counter(ch, rowsOut, float64(o.Out), p, op)
		gauge(ch, lagRecords, float64(o.Lag), p, op)
		if o.Watermark != dataflow.MinTime && o.Watermark != dataflow.MaxTime {
			gauge(ch, watermarkSecs, float64(o.Watermark)/1e6, p, op)
		}
		if o.HeldBy != "" {
			gauge(ch, heldBackBy, 1, p, op, o.HeldBy)
		}
		for name, n := range o.Counts {
			counter(ch, counted(name), float64(n), p, op)
		}
		gauge(ch, stateBytes, float64(o.State), p, op)
		gauge(ch, busyRatio, o.Busy, p, op)
		gauge(ch, heldRatio, o.Held, p, op)
		gauge(ch, hotKeyRatio, o.HotShare, p, op)
	}
}

func collectSubtasks(ch chan<- prometheus.Metric, pipeline string, subtasks []jobmanager.SubtaskInfo, keys bool) {
	for _, s := range subtasks {
		labels := []string{pipeline, string(s.Operator), strconv.Itoa(s.Subtask.Index), s.Node}
		counter(ch, subtaskIn, float64(s.In), labels...)
		counter(ch, subtaskOut, float64(s.Out), labels...)
		gauge(ch, subtaskState, float64(s.State), labels...)
		gauge(ch, subtaskBusy, s.Busy, labels...)
		gauge(ch, subtaskHeld, s.Held, labels...)
		if keys && s.HotShare > 0 {
			gauge(ch, subtaskHotKey, s.HotShare, append(labels, jobmanager.ShortKey(s.HotKey))...)
		}
	}
}

func gauge(ch chan<- prometheus.Metric, d *prometheus.Desc, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, asText(labels)...)
}

func counter(ch chan<- prometheus.Metric, d *prometheus.Desc, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, asText(labels)...)
}

// asText replaces bytes that are no UTF-8, as keys and names of files may have: Prometheus refuses them.
func asText(labels []string) []string {
	for i, l := range labels {
		labels[i] = strings.ToValidUTF8(l, "\uFFFD")
	}
	return labels
}
