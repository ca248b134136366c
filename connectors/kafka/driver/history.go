package driver

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// CheckHistory returns why a new reader would miss records that an earlier one has read, or nil. read are the positions
// of that reader. A start that names offsets or a time accepts the loss of the records before it.
func (Source) CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error {
	r, err := probe(env)
	if err != nil {
		return err
	}
	defer r.client.Close()
	if start := r.cfg.start; start == "latest" || start == "committed" {
		return fmt.Errorf("its start is %s, so a new reader skips the records that were read: start at earliest, at a timestamp or at specific offsets", start)
	}
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	if err != nil {
		return fmt.Errorf("kafka source: %w", err)
	}
	r.admin = kadm.NewClient(r.client)
	ask := asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return err
		}
		topic, partition, _ := parseSplit(st.Split)
		now, exists := topics[topic]
		if !exists || p.Topic != nil && now.id != (topicID{}) && *p.Topic != now.id {
			return fmt.Errorf("the topic %q was deleted since it was read", topic)
		}
		if err := ask.checkKept(newSplit(topic, int(partition), now.id)); err != nil {
			return err
		}
	}
	return nil
}

// checkKept returns an error if retention may have deleted records of a partition that follow the reader's start.
func (a *asker) checkKept(s *split) error {
	oldest, err := a.earliest(s)
	if err != nil || oldest == 0 {
		return err
	}
	start, err := a.r.startOf(a, s, a.r.cfg.start)
	if _, named := a.r.cfg.startOffs[s.id]; err != nil || start > oldest || named && start == oldest {
		return err
	}
	return fmt.Errorf("%s no longer reaches back to its start, because the records before offset %d were deleted: to do without them, start at a later timestamp or at specific offsets", s.id, oldest)
}
