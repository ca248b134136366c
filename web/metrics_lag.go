package web

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirstream/weir/node"
)

var (
	datasetLag = declareMetric("weir_dataset_lag_seconds",
		"Age of the oldest input, from its first source, that a dataset of a project does not reflect yet.",
		[]string{"dataset"})
	datasetGoal = declareMetric("weir_dataset_freshness_goal_seconds", "The dataset's freshness goal, if it has one.",
		[]string{"dataset"})
	datasetFindings = declareMetric("weir_dataset_findings",
		"Open findings of this kind that are named after the dataset. It is missing while there is none.",
		[]string{"project", "dataset", "kind"})
)

// lagPatience is how long a scrape waits for the records of projects, which a leader reads only once.
const lagPatience = time.Second

// lagCollector reports the end-to-end lag and the findings of datasets. It returns nil where another job manager leads.
type lagCollector func() *node.Cluster

func (lagCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- datasetLag
	ch <- datasetGoal
	ch <- datasetFindings
}

func (c lagCollector) Collect(ch chan<- prometheus.Metric) {
	cluster := c()
	if cluster == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagPatience)
	defer cancel()
	findings, _ := cluster.Overview().Findings(ctx)
	open := map[[3]string]float64{}
	for project, all := range findings {
		for _, f := range all {
			if len(f.Datasets) > 0 {
				open[[3]string{project, f.Datasets[0].String(), string(f.Kind)}]++
			}
		}
	}
	for labels, n := range open {
		gauge(ch, datasetFindings, n, labels[:]...)
	}
	rows, _ := cluster.Overview().Lags(ctx) // the other metrics matter most when the store is down
	for _, d := range rows {
		if d.EndToEndLag != nil {
			gauge(ch, datasetLag, d.EndToEndLag.Seconds(), d.Dataset.String())
		}
		if d.FreshnessGoal != 0 {
			gauge(ch, datasetGoal, d.FreshnessGoal.Seconds(), d.Dataset.String())
		}
	}
}
