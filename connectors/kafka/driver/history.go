package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// probeHistory is probe for questions that the archives of the topics help to answer.
func (s Source) probeHistory(env spi.Env) (*reader, error) {
	r, err := probe(env)
	if err == nil {
		r.admin, r.archives = kadm.NewClient(r.client), s.archivesOf(env, r.cfg)
		r.idleClient = func() *kgo.Client { return r.client }
	}
	return r, err
}

// CheckHistory returns why a new reader would miss records that an earlier one has read, or nil. read are the positions
// of that reader. The records before a start that names offsets or a time are left to LostHistory.
func (s Source) CheckHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState) error {
	r, err := s.probeHistory(env)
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
	ask := asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	var unread error
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return err
		}
		topic, partition, _ := parseSplit(st.Split)
		now, exists := topics[topic]
		if !exists || p.Replaces || p.Topic != nil && isAnother(*p.Topic, now.id) {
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
		Cause: fmt.Sprintf("%s no longer reaches back to its start, because the records before offset %d were deleted%s",
			s.id, oldest, a.describeArchive(s)),
		Cure: "to do without them, start at a later timestamp or at specific offsets; " +
			"a table that has their rows loses them, which needs --lose-history",
		Unread: read.First != nil && *read.First >= oldest,
	}
}

// LostHistory describes records that an earlier reader has read and a new one would not get, or returns "". byKey says
// that only the newest record of each key matters.
func (s Source) LostHistory(ctx context.Context, env spi.Env, read []dataflow.SplitState, byKey bool) (string, error) {
	r, err := s.probeHistory(env)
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
	ask := asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	compacted := ""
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
		s := newSplit(topic, int(partition), now.id)
		if lost, err := ask.skipped(s, p); lost != "" || err != nil {
			return lost, err
		}
		if compacted == "" {
			if compacted, err = ask.lostToCompaction(s, p, byKey); err != nil {
				return "", err
			}
		}
	}
	if compacted != "" || byKey {
		return compacted, nil
	}
	counts, err := s.Counts(read)
	return ask.lostInSamples(counts, topics), err
}

// skipped describes the records of a partition that were read up to a position and lie before the reader's start. If
// the position does not say where reading began, any deleted record may have been read.
func (a *asker) skipped(s *split, p position) (string, error) {
	if p.First == nil {
		oldest, err := a.earliest(s)
		if err != nil || oldest == 0 {
			return "", err
		}
		return fmt.Sprintf("the records of %s before offset %d, which were deleted%s", s.id, oldest,
			a.describeArchive(s)), nil
	}
	start, err := a.r.startOf(a, s, a.r.cfg.start)
	if err != nil || start <= *p.First {
		return "", err
	}
	return fmt.Sprintf("the offsets %d to %d of %s, which are before its start", *p.First, min(start, p.Next)-1, s.id), nil
}

// MaySkip returns why a reader may pass over records without failing, or "".
func (Source) MaySkip(env spi.Env) string {
	cfg, err := readSource(env.Connector, env.Settings, env.Pipeline, env.Operator)
	if err != nil || cfg.reset == "none" { // the job reports an error in its options
		return ""
	}
	return "with auto.offset.reset, it passes over the records that were deleted before it read them"
}

// InputSize returns the number of offsets between the start of a new reader and the ends of the partitions.
func (s Source) InputSize(ctx context.Context, env spi.Env) (size spec.InputSize, err error) {
	r, err := s.probeHistory(env)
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
