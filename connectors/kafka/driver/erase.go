package driver

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/connectors/internal/erased"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/stream/spi"
)

// Cut returns the high watermarks of the source's topics, so the records of open transactions are before it.
func (Source) Cut(ctx context.Context, env spi.Env) (erasure.Cut, error) {
	cut := erasure.Cut{Offsets: map[string]int64{}}
	r, err := probe(env)
	if err != nil {
		return cut, err
	}
	defer r.client.Close()
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	var ends kadm.ListedOffsets
	if err == nil && len(topics) > 0 {
		ends, err = kadm.NewClient(r.client).ListEndOffsets(ctx, slices.Sorted(maps.Keys(topics))...)
	}
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return cut, fmt.Errorf("kafka source: %w", err)
	}
	ends.Each(func(o kadm.ListedOffset) { cut.Offsets[splitID(o.Topic, o.Partition)] = o.Offset })
	return cut, nil
}

// filterOf returns the filter of a topic, or nil.
func (r *reader) filterOf(topic string) *erased.Filter {
	f, ok := r.filters[topic]
	if ok || r.erasures == nil {
		return f
	}
	options, connection := r.env.Connector.Options, ""
	if name := options[spec.ConnectionOption]; name != "" && name != "default" {
		connection = "@" + name
	}
	f = r.erasures.Filter(func(dataset string, _ erasure.Cut) bool {
		return dataset == "topic:"+topic+connection || dataset == "topic_pattern:"+options["topic_pattern"]+connection
	})
	r.filters[topic] = f
	return f
}

func (s *split) recordAt(offset int64) erasure.Position {
	return erasure.Position{Split: s.id, Offset: offset}
}
