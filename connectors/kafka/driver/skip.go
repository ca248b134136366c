package driver

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// probe returns a reader that only asks the brokers questions. The caller closes its client.
func probe(env spi.Env) (*reader, error) {
	cfg, err := readSource(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil {
		return nil, err
	}
	opts, err := clientOptions(sourceSide, cfg.props, env)
	if err != nil {
		return nil, err
	}
	r := &reader{env: env, cfg: cfg}
	if r.client, err = kgo.NewClient(opts...); err != nil {
		return nil, fmt.Errorf("kafka source: %w", err)
	}
	return r, nil
}

// ListSplits implements spi.Skipper.
func (Source) ListSplits(ctx context.Context, env spi.Env) (ids []string, err error) {
	r, err := probe(env)
	if err != nil {
		return nil, err
	}
	defer r.client.Close()
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	if err != nil {
		return nil, fmt.Errorf("kafka source: %w", err)
	}
	for topic, info := range topics {
		for p := range info.partitions {
			ids = append(ids, splitID(topic, int32(p)))
		}
	}
	return ids, nil
}

// Passed implements spi.Skipper.
func (Source) Passed(at dataflow.SplitState, offset int64) (bool, error) {
	if offset < 0 {
		return false, fmt.Errorf("there is no offset %d: the offsets of a partition start at 0", offset)
	}
	if at.Position == nil {
		return false, nil
	}
	p, err := positionOf(at)
	return offset < p.Next, err
}
