package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file lets a new reader take the place of an earlier one for a partial rebuild. Of the records that the earlier
// one has read, it repeats exactly those from a time on. It reads all others that follow, whatever their times.

// The stored options of such a reader, which take the place of its start.
const (
	sinceOption     = "rebuild_since"
	sinceReadOption = "rebuild_read" // the positions of the earlier reader
	sinceLateOption = "rebuild_late" // the largest timeOrder.Late among them
)

// A timeOrder describes the timestamps of the records that were read from a partition, in milliseconds. It bounds those
// of the records that retention has deleted since. It is zero unless the job reads the timestamps.
type timeOrder struct {
	Newest int64 `json:"newest"`
	Late   int64 `json:"late"` // the most by which a record was older than one before it
}

func (o *timeOrder) add(at int64) { o.Newest, o.Late = max(o.Newest, at), max(o.Late, o.Newest-at) }

// A repetition is the part of a split's position that leaves out the older records among those that were read before.
type repetition struct {
	Since  int64 `json:"since"` // in milliseconds
	Before int64 `json:"before"`
}

// omits reports whether a record is left out. The repetition may be nil.
func (r *repetition) omits(rec *kgo.Record) bool {
	return r != nil && rec.Offset < r.Before && rec.Timestamp.UnixMilli() < r.Since
}

// RepeatSince returns the declaration of a reader that repeats the records before some positions from a time on.
func RepeatSince(c dataflow.Connector, since time.Time, read []dataflow.SplitState) (*dataflow.Connector, error) {
	var offsets []string
	var late int64
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return nil, err
		}
		if p.Repeats != nil {
			return nil, fmt.Errorf("%s is not yet read as far as before an earlier rebuild: try again later", st.Split)
		}
		offsets, late = append(offsets, fmt.Sprint(st.Split, "=", p.Next)), max(late, p.Times.Late)
	}
	c.Options = maps.Clone(c.Options)
	c.Options[sinceOption] = strconv.FormatInt(since.UnixMilli(), 10)
	c.Options[sinceReadOption], c.Options[sinceLateOption] = strings.Join(offsets, ","), strconv.FormatInt(late, 10)
	return &c, nil
}

// Repeats reports whether a declaration is a result of RepeatSince.
func Repeats(c *dataflow.Connector) bool { return c != nil && c.Options[sinceOption] != "" }

// EndRepeating returns the declaration that RepeatSince was given.
func EndRepeating(c dataflow.Connector) *dataflow.Connector {
	c.Options = maps.Clone(c.Options)
	delete(c.Options, sinceOption)
	delete(c.Options, sinceReadOption)
	delete(c.Options, sinceLateOption)
	return &c
}

// startRepeating returns where such a reader starts a split. It does not note that offset as the first, because the
// rows of earlier records stay in the job's table.
func (a *asker) startRepeating(s *split) (int64, error) {
	read, ok := a.r.cfg.sinceRead[s.id]
	if !ok {
		return a.earliest(s)
	}
	s.repeats = &repetition{a.r.cfg.since.UnixMilli(), read}
	s.times = timeOrder{s.repeats.Since - 1, a.r.cfg.sinceLate} // for the records that it does not read again
	start, err := a.after(s, a.r.cfg.since)
	return min(start, read), err
}

// CheckSince returns why a source may not get all records from a time on again, or nil. read are the positions of the
// earlier reader. Each topic must have an older record, because it could otherwise have been created again since.
func (s Source) CheckSince(ctx context.Context, env spi.Env, since time.Time, read []dataflow.SplitState) error {
	positions := map[string]position{}
	for _, st := range read {
		p, err := positionOf(st)
		if err != nil {
			return err
		}
		positions[st.Split] = p
	}
	r, err := s.probeHistory(env)
	if err != nil {
		return err
	}
	defer r.client.Close()
	if r.cfg.start != "earliest" || r.cfg.bounded() {
		return errors.New("its source has a start or an end, and so has not read all records")
	}
	ctx, cancel := context.WithTimeout(ctx, probeWithin)
	defer cancel()
	topics, missing, err := r.lookup(ctx)
	if err != nil {
		return fmt.Errorf("kafka source: %w", err)
	}
	if missing != nil {
		return errMissing(missing, r.cfg.props["bootstrap.servers"])
	}
	ask := &asker{r: r, ctx: ctx, topics: slices.Sorted(maps.Keys(topics))}
	for _, name := range ask.topics {
		hasOlder := false
		for partition := range topics[name].partitions {
			s := newSplit(name, partition, topics[name].id)
			older, err := ask.checkSince(s, since, positions[s.id])
			if err != nil {
				return err
			}
			hasOlder = hasOlder || older
		}
		if !hasOlder {
			return fmt.Errorf("the topic %q has no older record: give a later time, or leave --since out", name)
		}
	}
	return nil
}

// checkSince proves that no deleted record of a partition is from a time on. Either no record is that new, or one that
// is still there is older by more than any record has been late.
func (a *asker) checkSince(s *split, since time.Time, read position) (hasOlder bool, err error) {
	late := time.Duration(read.Times.Late) * time.Millisecond
	oldest, oldestErr := a.earliest(s)
	start, startErr := a.after(s, since)
	safe, safeErr := a.after(s, since.Add(-late))
	if err := cmp.Or(oldestErr, startErr, safeErr); err != nil {
		return false, err
	}
	allOlder := read.Times.Newest > 0 && read.Times.Newest < since.UnixMilli() || valueOr(read.First, -1) == read.Next
	if oldest > 0 && safe <= oldest && !allOlder {
		disorder := ""
		if start > oldest {
			disorder = fmt.Sprintf(", and records have been up to %v out of order", late)
		}
		return false, fmt.Errorf("%s does not reach back to that time, because the records before offset %d were deleted%s%s: "+
			"give a later time", s.id, oldest, a.describeArchive(s), disorder)
	}
	lost, err := a.lostToCompaction(s, position{}, false)
	if lost != "" {
		return false, fmt.Errorf("it would lose the rows of %s", lost)
	}
	return start > oldest, err
}
