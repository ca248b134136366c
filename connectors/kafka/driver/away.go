package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream/spi"
)

// A transaction that waits longer for its commit than its time-out is aborted by the
// brokers, though the epoch it belongs to is complete. Its records stay in the topic, so
// they are read back and prepared anew. docs/rfc/20261218-kafka-away.md has the protocol
// and why it neither loses nor doubles.

// A fate is what became of a transaction.
type fate int

const (
	undecided fate = iota // it is open
	committed
	aborted
	gone // its records were deleted, so that nothing tells any more
)

// fateOf asks each partition of the topic, whatever the coordinator has forgotten. They can disagree if one has missed
// its marker (see outcome.go), and that is an error.
func fateOf(ctx context.Context, client *kgo.Client, topic string, h handle) (fate, error) {
	found := map[fate][]stretch{}
	for _, at := range h.stretches() {
		is, err := fateIn(ctx, client, topic, h, at)
		if err != nil || is == undecided {
			return undecided, err
		}
		found[is] = append(found[is], at)
	}
	switch {
	case found[committed] != nil && found[aborted] != nil:
		return undecided, fmt.Errorf("the transaction %v is committed in some partitions and aborted in others (KAFKA-20734), "+
			"so consumers lack %s: copy those records with a read_uncommitted consumer, or reprocess into a new topic: %w",
			h, describeStretches(topic, found[aborted]), spi.ErrStop)
	case found[committed] != nil:
		return committed, nil
	case found[aborted] != nil:
		return aborted, nil
	}
	return gone, nil
}

// fateIn asks the leader of one partition, which knows the transactions that were aborted in the part that it serves.
func fateIn(ctx context.Context, client *kgo.Client, topic string, h handle, at stretch) (fate, error) {
	raw, err := fetchRaw(ctx, client, place{topic, h.Topic, int32(at.Partition), at.First}, kgo.ReadCommitted(), 1)
	switch {
	case errors.Is(err, kerr.OffsetOutOfRange), errors.Is(err, kerr.UnknownTopicID), errors.Is(err, kerr.UnknownTopicOrPartition):
		return gone, nil
	case err != nil:
		return undecided, err
	case raw.LastStableOffset <= at.First: // it is open, or another one before it
		return marked(ctx, client, topic, h, at)
	}
	for _, a := range raw.AbortedTransactions {
		if a.ProducerID == h.PID && a.FirstOffset == at.First {
			return aborted, nil
		}
	}
	return shows(ctx, client, topic, h, at)
}

// marked looks for the control record that ended a transaction: it comes behind its
// records, and perhaps many others.
func marked(ctx context.Context, client *kgo.Client, topic string, h handle, at stretch) (fate, error) {
	for from := (place{topic, h.Topic, int32(at.Partition), at.Last + 1}); ; {
		got, after, err := fetchOnce(ctx, client, from, kgo.ReadUncommitted(), 1<<20)
		if err != nil {
			return undecided, err
		}
		for _, r := range got.Records {
			var key kmsg.ControlRecordKey
			if !r.Attrs.IsControl() || r.ProducerID != h.PID || key.ReadFrom(r.Key) != nil {
				continue
			}
			switch key.Type {
			case kmsg.ControlRecordKeyTypeAbort:
				return aborted, nil
			case kmsg.ControlRecordKeyTypeCommit:
				return committed, nil
			}
		}
		if after <= from.offset {
			return undecided, nil
		}
		from.offset = after
	}
}

// shows tells committed from gone by the records themselves: compaction takes aborted
// ones away, and what the leader knows of them too.
func shows(ctx context.Context, client *kgo.Client, topic string, h handle, at stretch) (fate, error) {
	from := place{topic, h.Topic, int32(at.Partition), at.First}
	for from.offset <= at.Last {
		got, after, err := fetchOnce(ctx, client, from, kgo.ReadCommitted(), 1)
		if err != nil {
			return undecided, err
		}
		for _, r := range got.Records {
			if r.ProducerID == h.PID && r.ProducerEpoch == h.Epoch && !r.Attrs.IsControl() {
				return committed, nil
			}
		}
		if after <= from.offset {
			break
		}
		from.offset = after
	}
	return gone, nil
}

// bringBack brings the records of a prepared transaction into the topic although its commit
// was refused with code, unless they are there. It returns the transaction that has them.
func (c *committer) bringBack(ctx context.Context, h handle, code error) (ending, error) {
	c.reaches(1)
	if err := c.awaitTimeout(ctx, h); err != nil {
		return ending{}, err
	}
	was, err := c.decided(ctx, c.client, c.cfg.topic, h)
	if err != nil || was == committed {
		return h.ending(true), err
	}
	if is, try, err := c.triedBefore(ctx, h, fateOf); err != nil || is == committed {
		return h.rewrittenBy(try), err
	}
	if err := c.superseded(ctx, h); err != nil {
		return ending{}, err
	}
	next, err := c.prepareAgain(ctx, h, was)
	if err != nil {
		return ending{}, err
	}
	if next == nil { // another try was committed meanwhile
		_, try, err := c.triedBefore(ctx, h, c.decided)
		return h.rewrittenBy(try), err
	}
	if err := c.superseded(ctx, h); err != nil {
		return ending{}, err
	}
	c.reaches(6)
	c.env.Log.Warn("kafka sink: a prepared transaction was aborted before it could be committed: its records were written again",
		"id", h.ID, "records", h.Records, "answer", code, "transaction.timeout.ms", c.cfg.txnTimeout.Milliseconds())
	c.env.Count("rewritten_records_total", next.Records)
	for {
		code, err := c.protocols.endTxn(ctx, *next, true)
		if err == nil && code == nil {
			return next.ending(true), nil
		}
		if err == nil && !waits(code) {
			return ending{}, fmt.Errorf("nor were its records when they were written again as %v: %w", next, code) // the next try finds out
		}
		if clock.Sleep(ctx, c.clock, commitPause) != nil {
			return ending{}, errors.Join(err, code)
		}
	}
}

// awaitTimeout waits until all partitions have the abort of a transaction, if it has timed out.
func (c *committer) awaitTimeout(ctx context.Context, h handle) error {
	ctx, cancel := context.WithTimeout(ctx, commitTry)
	defer cancel()
	all, err := kadm.NewClient(c.client).DescribeTransactions(ctx, h.ID)
	now := all[h.ID]
	if err != nil || !strings.HasSuffix(now.State, "Abort") || now.ProducerID != h.PID || now.ProducerEpoch > h.Epoch+1 {
		return nil // the topic decides
	}
	return c.outcomes.await(ctx, h.ending(false))
}

// rewrittenBy returns the committed transaction that has written the records of h again. Its note has only one
// partition, but the records have kept theirs.
func (h handle) rewrittenBy(try handle) ending {
	e := try.ending(true)
	for _, s := range h.stretches() {
		e.last[int32(s.Partition)] = anywhere
	}
	return e
}

// reaches tells a test which step of the protocol comes next.
func (c *committer) reaches(step int) {
	if c.before != nil {
		c.before(step)
	}
}

// decided is fateOf that waits until it is known.
func (c *committer) decided(ctx context.Context, client *kgo.Client, topic string, h handle) (is fate, err error) {
	wait, cancel := context.WithTimeout(ctx, commitTry)
	defer cancel()
	loop := retry.Policy{First: commitPause}.Start(c.clock)
	for {
		if is, err = fateOf(wait, client, topic, h); is != undecided || errors.Is(err, spi.ErrStop) {
			return is, err
		}
		if loop.Wait(wait) != nil {
			if err == nil {
				err = fmt.Errorf("it is still open in topic %q, in one of %s", topic, describeStretches(topic, h.stretches()))
			}
			return is, err
		}
	}
}

// superseded refuses to bring back what was not aborted by its time-out but by a newer
// attempt, which has taken its id: that began at an older checkpoint and writes the rows
// itself.
func (c *committer) superseded(ctx context.Context, h handle) error {
	all, err := kadm.NewClient(c.client).DescribeTransactions(ctx, h.ID)
	if err != nil {
		return err
	}
	now, err := all.On(h.ID, nil)
	switch {
	case errors.Is(err, kerr.TransactionalIDNotFound):
		return nil // it was not used for a week
	case err != nil:
		return err
	case now.ProducerID == h.PID && now.ProducerEpoch <= h.Epoch+1: // an abort adds one, an initialisation another
		return nil
	}
	return fmt.Errorf("a newer attempt, or another job with the prefix %q, has taken its id since: whether its records are in topic %q must be looked up before going on: %w", c.cfg.prefix, c.cfg.topic, spi.ErrStop)
}

// againID is the transactional id under which the records of one handle are written again.
func (h handle) againID() string { return fmt.Sprintf("%s~%d-%d", h.ID, h.PID, h.Epoch) }

// triedBefore returns what became of the records of h where they were written again, as
// find tells: committed, with that try, if one was, else gone if that of one is, else aborted.
func (c *committer) triedBefore(ctx context.Context, h handle, find func(context.Context, *kgo.Client, string, handle) (fate, error)) (fate, handle, error) {
	tries, err := c.tries(ctx, h.againID())
	all := aborted
	for _, t := range tries {
		is, err := find(ctx, c.client, c.cfg.topic, t)
		if err != nil || is == committed {
			return is, t, err
		}
		all = max(all, is)
	}
	return all, handle{}, err
}

// prepareAgain writes the records of an aborted transaction into a new one, and returns
// its handle; nil if an earlier try was committed. The handle is durable by then.
func (c *committer) prepareAgain(ctx context.Context, h handle, was fate) (*handle, error) {
	id := h.againID()
	lim, err := readLimits(ctx, c.client, c.cfg.topic)
	if errors.As(err, new(errNotTold)) {
		lim, err = kafkaLimits(), nil
	}
	if err != nil {
		return nil, err
	}
	opts, err := clientOptions(sinkSide, c.cfg.props, c.env)
	if err != nil {
		return nil, err
	}
	version := c.protocols.offered()
	opts = append(opts, kgo.MaxVersions(version.versions()))
	client, err := kgo.NewClient(append(append(opts, c.cfg.produceOptions(id, true, min(lim.maxBytes, maxBatch))...), kgo.MaxBufferedBytes(int(c.cfg.buffer)))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()

	// From here on no earlier try can be committed that is not.
	c.reaches(2)
	next := &handle{ID: id, Version: version, Topic: h.Topic}
	if next.PID, next.Epoch, err = client.ProducerID(ctx); err != nil {
		return nil, err
	}
	c.reaches(3)
	is, _, err := c.triedBefore(ctx, h, c.decided)
	if err != nil || is == committed {
		return nil, err
	}
	if is == gone || was == gone {
		return nil, c.errGone(h, "")
	}
	c.reaches(4)
	if err := c.copy(ctx, client, h, next, lim); err != nil {
		_ = client.AbortBufferedRecords(ctx) // or the time-out does
		_ = client.EndTransaction(ctx, kgo.TryAbort)
		return nil, err
	}
	c.reaches(5)
	return next, c.note(ctx, *next)
}

func describeStretches(topic string, all []stretch) string {
	var at []string
	for _, s := range all {
		at = append(at, fmt.Sprintf("%s/%d offsets %d to %d (%d)", topic, s.Partition, s.First, s.Last, s.Records))
	}
	return strings.Join(at, ", ")
}

// errGone names what nobody can bring back.
func (c *committer) errGone(h handle, found string) error {
	return fmt.Errorf("it was open longer than transaction.timeout.ms (%d), and its records are no longer in the topic%s: %s: restore an older checkpoint whose input is still there to write them again: %w",
		c.cfg.txnTimeout.Milliseconds(), found, describeStretches(c.cfg.topic, h.stretches()), spi.ErrStop)
}

// copy reads the records of h back and writes them in the transaction of next.
func (c *committer) copy(ctx context.Context, client *kgo.Client, h handle, next *handle, lim limits) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex // guards at
	at := map[int32]*stretch{}
	written := func(r *kgo.Record, err error) {
		if err == nil && (r.ProducerID != next.PID || r.ProducerEpoch != next.Epoch) {
			err = errEpochChanged
		}
		if err != nil {
			cancel(err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if at[r.Partition] == nil {
			at[r.Partition] = &stretch{Partition: int64(r.Partition)}
		}
		at[r.Partition].add(r.Offset)
	}
	for _, s := range h.stretches() {
		from, found := place{c.cfg.topic, h.Topic, int32(s.Partition), s.First}, int64(0)
		for from.offset <= s.Last {
			got, after, err := fetchOnce(ctx, c.client, from, kgo.ReadUncommitted(), 1<<20)
			if err != nil {
				return c.lostWhile(h, err)
			}
			for _, r := range got.Records {
				if r.ProducerID == h.PID && r.ProducerEpoch == h.Epoch && !r.Attrs.IsControl() {
					found++
					client.Produce(ctx, again(r, lim, c.env.Now()), written)
				}
			}
			if after <= from.offset {
				break
			}
			from.offset = after
		}
		if found != s.Records {
			return c.errGone(h, fmt.Sprintf(" (%d of %d are in partition %d)", found, s.Records, s.Partition))
		}
	}
	if err := client.Flush(ctx); err != nil {
		return err
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	for _, s := range at {
		next.At = append(next.At, [4]int64{s.Partition, s.First, s.Last, s.Records})
		next.Records += s.Records
	}
	slices.SortFunc(next.At, func(a, b [4]int64) int { return int(a[0] - b[0]) })
	return nil
}

// lostWhile makes a sentence of records that retention took while they were read.
func (c *committer) lostWhile(h handle, err error) error {
	if errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.UnknownTopicID) {
		return c.errGone(h, "")
	}
	return err
}

// again returns a copy of a record that was read, to be written. Its event time may have
// become too old for the topic since.
func again(r *kgo.Record, lim limits, now int64) *kgo.Record {
	out := &kgo.Record{Partition: r.Partition, Key: r.Key, Value: r.Value, Headers: r.Headers}
	if oldest, newest := lim.span(now); r.Timestamp.UnixMicro() >= oldest && r.Timestamp.UnixMicro() <= newest {
		out.Timestamp = r.Timestamp
	}
	return out
}

// What was prepared again is noted as a group offset, which is durable when the
// coordinator answers. The group has the transactional id of the new transaction, and the
// partition counts the tries: who comes late writes beside the others, not over them.
//
// Kafka refuses an offset for a partition that the topic lacks. Such a note has a group of its own. Readers cannot
// bound the epochs, which restart when the id expires. So a group marks each block of epochs up to the highest in use.

// notesPerBlock is part of the stored format.
const notesPerBlock = 8

func noteGroup(id string, epoch int) string  { return fmt.Sprintf("%s~note-%d", id, epoch) }
func blockGroup(id string, block int) string { return fmt.Sprintf("%s~block-%d", id, block) }

// offsetCommitVersion is the newest version of the request that says how long an offset is
// kept.
const offsetCommitVersion = 4

// keepTries is how long the notes stay: a job may be away for longer than a week.
const keepTries = 365 * 24 * time.Hour

// note makes the handle of a transaction durable before its commit.
func (c *committer) note(ctx context.Context, h handle) error {
	var noPartition bool
	err := c.ask(ctx, func() error {
		err := c.writeNote(ctx, h.ID, int32(h.Epoch), h)
		if noPartition = errors.Is(err, kerr.UnknownTopicOrPartition); noPartition {
			return nil
		}
		return err
	})
	if err != nil || !noPartition {
		return err
	}
	groups := []string{noteGroup(h.ID, int(h.Epoch))}
	for block := range int(h.Epoch)/notesPerBlock + 1 {
		groups = append(groups, blockGroup(h.ID, block))
	}
	for _, group := range groups {
		if err := c.ask(ctx, func() error { return c.writeNote(ctx, group, 0, h) }); err != nil {
			return err
		}
	}
	return nil
}

func (c *committer) writeNote(ctx context.Context, group string, partition int32, h handle) error {
	h.At = h.At[:1] // enough to tell its fate
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Generation, req.RetentionTimeMillis = group, -1, keepTries.Milliseconds()
	t := kmsg.NewOffsetCommitRequestTopic()
	t.Topic = c.cfg.topic
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	text := string(h.encode())
	p.Partition, p.Offset, p.Metadata = partition, h.Records, &text
	t.Partitions = append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, c.client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// tries returns what was prepared again under id before.
func (c *committer) tries(ctx context.Context, id string) ([]handle, error) {
	all, err := c.readNotes(ctx, id)
	if err != nil {
		return nil, err
	}
	for block := 0; ; block++ {
		if mark, err := c.readNotes(ctx, blockGroup(id, block)); err != nil || len(mark) == 0 {
			return all, err
		}
		for i := range notesPerBlock {
			notes, err := c.readNotes(ctx, noteGroup(id, block*notesPerBlock+i))
			if err != nil {
				return nil, err
			}
			all = append(all, notes...)
		}
	}
}

func (c *committer) readNotes(ctx context.Context, group string) (out []handle, err error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group = group
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = group
	req.Groups = append(req.Groups, g)
	err = c.ask(ctx, func() error {
		resp, err := req.RequestWith(ctx, c.client)
		if err != nil {
			return err
		}
		out = nil
		err = kerr.ErrorForCode(resp.ErrorCode)
		for _, g := range resp.Groups {
			err = errors.Join(err, kerr.ErrorForCode(g.ErrorCode))
			for _, t := range g.Topics {
				for _, p := range t.Partitions {
					var h handle
					if p.Metadata == nil || json.Unmarshal([]byte(*p.Metadata), &h) != nil || len(h.At) == 0 {
						return fmt.Errorf("the note of an earlier try is damaged: %w", spi.ErrStop)
					}
					out = append(out, h)
				}
			}
		}
		if errors.Is(err, kerr.GroupIDNotFound) {
			return nil
		}
		return err
	})
	return out, err
}

// ask repeats a request to a group's coordinator while the answer is to wait.
func (c *committer) ask(ctx context.Context, once func() error) error {
	transient := func(err error) bool { return waits(err) && !errors.Is(err, kerr.GroupAuthorizationFailed) }
	err := retry.Every(commitPause).Do(ctx, c.clock, transient, once)
	if errors.Is(err, kerr.GroupAuthorizationFailed) {
		return fmt.Errorf("the brokers do not let us keep notes of what is written again: grant READ on groups with the prefix %q: %w", c.cfg.prefix, err)
	}
	return err
}
