package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/stream/spi"
)

var errNoCut = errors.New("only kafka and files sources can drop erased records")

// A cutter is the driver of a source that drops the records of erased people.
type cutter interface {
	Cut(context.Context, spi.Env) (erasure.Cut, error)
}

// cutOf returns where a topic or a folder ends now. j reads it, or writes the topic.
func (c *Cluster) cutOf(ctx context.Context, j *fsm.Job, dataset api.Dataset) (erasure.Cut, error) {
	connectors := c.opts.connectors()
	s := &jobmanager.Submission{Pipeline: j.Pipeline, Graph: j.Plan.Graph}
	s.Settings = j.Settings
	reaches := func(d api.Dataset) bool {
		return d == dataset ||
			d.Kind == lineage.PatternDataset && dataset.Kind == api.TopicDataset && d.Connection == dataset.Connection
	}
	for _, op := range s.Graph.Operators {
		if !slices.ContainsFunc(lineage.OfOperator(op, connectors), reaches) {
			continue
		}
		env, err := c.connectorEnv(s, op.Name)
		if err != nil {
			return erasure.Cut{}, err
		}
		if dataset.Kind == api.TopicDataset {
			env.Connector = sourceOfTopic(env.Connector, dataset.Name)
		} else if op.Kind != dataflow.KindSource {
			continue
		}
		if driver, ok := connectors.SourceDrivers()[env.Connector.Kind].(cutter); ok {
			return driver.Cut(ctx, env)
		}
	}
	return erasure.Cut{}, fmt.Errorf("%s in the job %s: %w", dataset, j.Pipeline, errNoCut)
}

// sourceOfTopic returns a source that reaches a topic as another source or a sink reaches its own.
func sourceOfTopic(other dataflow.Connector, topic string) dataflow.Connector {
	options := maps.Clone(other.Options)
	maps.DeleteFunc(options, func(name, _ string) bool {
		group, _, _ := strings.Cut(name, ".")
		return !slices.Contains([]string{spec.ConnectionOption, "bootstrap", "security", "sasl", "ssl"}, group)
	})
	options["topics"] = topic
	return dataflow.Connector{Kind: kafka.Kind, Format: "raw", Options: options}
}
