package jobmanager

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file samples the rows on one edge of a running job's graph, like Flink's data sampling. The leader sends a
// request to each node of the job, and the rows come back in the nodes' reports.
//
// Sampling is best effort: it returns at most sampleRows rows, and gives up after a timeout. It never blocks the job's
// driver, which drops the rows that nobody is waiting for.

const (
	sampleRows    = 10
	sampleTimeout = 5 * time.Second // for the first rows
	sampleLinger  = time.Second     // for the rows of further nodes
)

// Sample returns, as JSON, some rows that pass from one operator of a running job to another, or are buffered between
// them. It returns none if none pass for a while.
func (m *Manager) Sample(ctx context.Context, job string, from, to dataflow.OperatorID) ([]string, error) {
	i, err := m.Job(job)
	if err != nil {
		return nil, err
	}
	n := slices.IndexFunc(i.Plan.Graph.Edges, func(e dataflow.Edge) bool { return e.From == from && e.To == to })
	switch {
	case n < 0:
		return nil, notFound("no rows of %s pass from %q to %q: weir info %s names its operators", i.Pipeline, from, to, i.Pipeline)
	case i.Phase != fsm.Running:
		return nil, fmt.Errorf("job %s is %s: rows pass while it runs", i.ID, i.Phase)
	}
	d, err := m.driver(i.ID)
	if err != nil {
		return nil, err
	}
	port := i.Plan.Graph.Edges[n].Port
	if port == slices.Index(i.Plan.Graph.Operator(from).Outputs, dataflow.ViewEditsOutput) {
		port = 0 // that output is binary, so the main output is sampled instead
	}
	id, answers := d.status.openSample()
	defer d.status.closeSample(id)
	for _, node := range i.Hints.Nodes {
		address := control.To{Job: i.ID, Attempt: i.Attempt, Node: node}
		m.sendToNode(control.Start{To: address, Sample: &control.Sample{ID: id, Operator: from, Port: port}})
	}
	timeout := m.opts.Clock.NewTimer(sampleTimeout)
	defer timeout.Stop()
	var rows []string
	for len(rows) < sampleRows {
		select {
		case some := <-answers:
			rows = append(rows, some...)
			timeout.Reset(sampleLinger)
		case <-timeout.C():
			return rows, nil
		case <-ctx.Done():
			return rows, ctx.Err()
		}
	}
	return rows[:sampleRows], nil
}

// openSample registers a request for rows. It returns its id, and the channel for the answers.
func (v *statusView) openSample() (id int64, answers <-chan []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.lastSampleID++
	c := make(chan []string, 16)
	if v.samples == nil {
		v.samples = map[int64]chan []string{}
	}
	v.samples[v.lastSampleID] = c
	return v.lastSampleID, c
}

func (v *statusView) closeSample(id int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.samples, id)
}

// deliverSamples passes rows on to the requests that wait for them. v.mu is held.
func (v *statusView) deliverSamples(all []control.Sample) {
	for _, s := range all {
		select {
		case v.samples[s.ID] <- s.Rows:
		default: // the request has ended, or its buffer is full
		}
	}
}
