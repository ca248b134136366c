package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// CheckHistory returns why a new reader would miss records that an earlier one has read, or nil. read are the positions
// of that reader. The records before a start that names offsets or a time are left to LostHistory.
func (Source) CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error {
	r, err := probe(env)
	if err != nil {
		return err
	}
	defer r.client.Close()
	if start := r.cfg.start; start == "latest" || start == "committed" {
		return spec.HistoryGap{
			Cause: fmt.Sprintf("its start is %s, so a new reader skips the records that were read", start),
			Cure:  "start at earliest, at a timestamp or at specific offsets",
		}
	}
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	if err != nil {
		return fmt.Errorf("kafka source: %w", err)
	}
	r.admin = kadm.NewClient(r.client)
	ask := asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	var unread error
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return err
		}
		topic, partition, _ := parseSplit(st.Split)
		now, exists := topics[topic]
		if !exists || p.Topic != nil && now.id != (topicID{}) && *p.Topic != now.id {
			return spec.HistoryGap{Cause: fmt.Sprintf("the topic %q was deleted since it was read", topic)}
		}
		err = ask.checkKept(newSplit(topic, int(partition), now.id), p)
		if gap, _ := errors.AsType[spec.HistoryGap](err); gap.Unread {
			unread = cmp.Or(unread, err)
		} else if err != nil {
			return err
		}
	}
	return unread
}

// checkKept returns an error if retention may have deleted records of a partition that follow the reader's start.
func (a *asker) checkKept(s *split, read position) error {
	oldest, err := a.earliest(s)
	if err != nil || oldest == 0 {
		return err
	}
	start, err := a.r.startOf(a, s, a.r.cfg.start)
	if _, named := a.r.cfg.startOffs[s.id]; err != nil || start > oldest || named && start == oldest {
		return err
	}
	return spec.HistoryGap{
		Cause: fmt.Sprintf("%s no longer reaches back to its start, because the records before offset %d were deleted",
			s.id, oldest),
		Cure: "to do without them, start at a later timestamp or at specific offsets; " +
			"a table that has their rows loses them, which needs --lose-history",
		Unread: read.First != nil && *read.First >= oldest,
	}
}

// LostHistory describes records that an earlier reader has read and a new one would not get, or returns "". byKey says
// that only the newest record of each key matters.
func (Source) LostHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState, byKey bool) (string, error) {
	r, err := probe(env)
	if err != nil {
		return "", err
	}
	defer r.client.Close()
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	if err != nil {
		return "", fmt.Errorf("kafka source: %w", err)
	}
	r.admin = kadm.NewClient(r.client)
	ask := asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	used := map[string]bool{}
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return "", err
		}
		topic, partition, _ := parseSplit(st.Split)
		now, stillRead := topics[topic]
		if !stillRead || p.First != nil && *p.First >= p.Next {
			continue
		}
		used[topic] = true
		if lost, err := ask.skipped(newSplit(topic, int(partition), now.id), p); lost != "" || err != nil {
			return lost, err
		}
	}
	if byKey || len(used) == 0 {
		return "", nil
	}
	return ask.compacted(slices.Sorted(maps.Keys(used))), nil
}

// skipped describes the records of a partition that were read up to a position and lie before the reader's start. If
// the position does not say where reading began, any deleted record may have been read.
func (a *asker) skipped(s *split, p position) (string, error) {
	if p.First == nil {
		oldest, err := a.earliest(s)
		if err != nil || oldest == 0 {
			return "", err
		}
		return fmt.Sprintf("the records of %s before offset %d, which were deleted", s.id, oldest), nil
	}
	start, err := a.r.startOf(a, s, a.r.cfg.start)
	if err != nil || start <= *p.First {
		return "", err
	}
	return fmt.Sprintf("the offsets %d to %d of %s, which are before its start", *p.First, min(start, p.Next)-1, s.id), nil
}

// compacted describes what compaction takes from one of some topics, or returns "".
func (a *asker) compacted(topics []string) string {
	described, _ := a.r.admin.DescribeTopicConfigs(a.ctx, topics...) // a reader need not have the right to ask
	for _, topic := range described {
		for _, c := range topic.Configs {
			if c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "compact") {
				return fmt.Sprintf("the records that compaction has removed from the topic %q", topic.Name)
			}
		}
	}
	return ""
}

// InputSize returns the number of offsets between the start of a new reader and the ends of the partitions.
func (Source) InputSize(ctx context.Context, env spi.Env) (size spec.InputSize, err error) {
	r, err := probe(env)
	if err != nil {
		return size, err
	}
	defer r.client.Close()
	if r.cfg.start == "latest" {
		return spec.InputSize{AtEnd: true}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, _, err := r.lookup(ctx)
	if err != nil {
		return size, err
	}
	r.admin = kadm.NewClient(r.client)
	ask := &asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	for name, topic := range topics {
		for partition := range topic.partitions {
			s := newSplit(name, partition, topic.id)
			start, startErr := r.startOf(ask, s, r.cfg.start)
			end, endErr := ask.latest(s)
			if err := cmp.Or(startErr, endErr); err != nil {
				return spec.InputSize{}, err
			}
			size.Records += max(end-start, 0)
			size.Expired = size.Expired || r.cfg.start == "earliest" && start > 0
		}
	}
	return size, nil
}
