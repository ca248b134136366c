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
)

// lagPatience is how long a scrape waits for the records of projects, which a leader reads only once.
const lagPatience = time.Second

// lagCollector reports the end-to-end lag of datasets. It returns nil where another job manager leads.
type lagCollector func() *node.Cluster

func (lagCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- datasetLag
	ch <- datasetGoal
}

func (c lagCollector) Collect(ch chan<- prometheus.Metric) {
	cluster := c()
	if cluster == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lagPatience)
	defer cancel()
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
