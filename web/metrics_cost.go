package web

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/bill"
)

var (
	storeRequests = declareMetric("weir_job_store_requests_total",
		"Object store requests of the job: write for PUT and LIST, read for GET and HEAD. A new leader counts from 0.",
		[]string{"pipeline", "class"})
	measuredCost = declareMetric("weir_job_measured_cost_dollars",
		"Monthly cost of the job's recent object store requests, at S3's prices.", []string{"pipeline"})
	expectedCost = declareMetric("weir_job_expected_cost_dollars",
		"Expected monthly request cost of a project's job, if its load is idle or busy.", []string{"pipeline", "load"})
)

func collectRequests(ch chan<- prometheus.Metric, j *jobmanager.Info) {
	r, pipeline := j.StoreRequests, string(j.Pipeline)
	if r.Writes+r.Reads > 0 {
		counter(ch, storeRequests, float64(r.Writes), pipeline, "write")
		counter(ch, storeRequests, float64(r.Reads), pipeline, "read")
	}
	if r.Dollars != nil {
		gauge(ch, measuredCost, *r.Dollars, pipeline)
	}
}

// A costCollector reports the expected cost of jobs. It returns nil where another job manager leads.
type costCollector func() *node.Cluster

func (costCollector) Describe(ch chan<- *prometheus.Desc) { ch <- expectedCost }

func (leading costCollector) Collect(ch chan<- prometheus.Metric) {
	c := leading()
	if c == nil || !c.Projects().Loaded() { // a scrape must not wait for the store
		return
	}
	projects, _ := c.Projects().All(context.Background())
	if len(projects) == 0 {
		return
	}
	if cost := bill.OfProjects(c.Billing(), c.Jobs.Jobs(), projects...); cost != nil {
		for _, j := range cost.Jobs {
			gauge(ch, expectedCost, j.Idle, j.Job, "idle")
			gauge(ch, expectedCost, j.Busy, j.Job, "busy")
		}
	}
}
