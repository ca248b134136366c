package driver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A topic's max.message.bytes may be lowered under a running job, and not every cluster
// tells it. So what the brokers refuse as too large is sent again in smaller batches: in
// the same transaction, in order, and before any row behind it.

// A parcel is a record that came back.
type parcel struct {
	record *kgo.Record
	slab   *slab
}

// comesBack tells the errors of records that are to be sent again.
func comesBack(err error) bool { return tooLarge(err) || errors.Is(err, context.Canceled) }

// keep takes a record that came back.
func (o *outbox) keep(p parcel) {
	o.mu.Lock()
	o.back = append(o.back, p)
	o.mu.Unlock()
	if !o.returning.Swap(true) {
		select {
		case o.returns <- struct{}{}:
		default:
		}
	}
}

// takeBack returns what came back, in the order of each partition.
func (o *outbox) takeBack() []parcel {
	o.mu.Lock()
	defer o.mu.Unlock()
	back := o.back
	o.back = nil
	o.returning.Store(false)
	return back
}

// errOvertaken tells of what a lane is there to prevent.
var errOvertaken = errors.New("rows were written before older ones, whose batch was too large: all come again")

// overtook tells whether a record that was taken has left one behind in its partition.
func (o *outbox) overtook(r *kgo.Record) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.ContainsFunc(o.back, func(p parcel) bool { return p.record.Partition == r.Partition })
}

// sendAgain sends what comes back, until the writer is closed.
func (w *writer) sendAgain() {
	defer close(w.over)
	for {
		select {
		case <-w.out.returns:
		case <-w.ctx.Done():
			return
		}
		w.pen.Lock()
		err := w.resend()
		w.pen.Unlock()
		if err != nil {
			w.lost(err)
		}
		w.env.Wake()
	}
}

// resend sends again what came back. The caller has the pen.
func (w *writer) resend() error {
	if err := w.under.Flush(w.ctx); err != nil { // the rest is taken, or comes back too
		return err
	}
	back := w.out.takeBack()
	if len(back) == 0 {
		return nil
	}
	most := w.learnLimit()
	w.env.Log.Info("kafka sink: a batch was refused as too large: its records are sent again in smaller ones", "topic", w.cfg.topic, "records", len(back), "bytes", most)
	w.env.Count("resent_records_total", int64(len(back)))
	if w.cfg.guarantee == exactlyOnce {
		w.under.reopen()
	} else { // other subtasks may have rows in that client
		client, err := w.client("")
		if err != nil {
			return err
		}
		if w.fresh != nil {
			w.fresh.Close()
		}
		w.fresh, w.under = client, client
	}
	for len(back) > 0 {
		now, later := oneBatch(back, most)
		refused, err := w.hand(now)
		if err != nil {
			return err
		}
		if len(refused) > 0 {
			if first := refused[0].record; count(now, first.Partition) == 1 {
				n := recordBytes(first)
				w.producers.learn(w.cfg.topic, bounds{record: n})
				return fmt.Errorf("the brokers refuse a record of %d bytes as too large: max.message.bytes was lowered, and the rows come again for the sink's policy to decide on this one", n)
			}
			most = w.halve(most)
			w.under.reopen()
		}
		back = append(refused, later...)
	}
	w.out.most = w.most
	if w.cfg.guarantee == exactlyOnce {
		w.out.most = most // the client would make larger ones until the transaction ends
	}
	return nil
}

// learnLimit returns how many bytes a batch may have from now on.
func (w *writer) learnLimit() int {
	had := w.under.maxBytes
	if w.out.most > 0 {
		had = min(had, w.out.most)
	}
	ctx, cancel := context.WithTimeout(w.ctx, startTry)
	defer cancel()
	if now, err := readLimits(ctx, w.raw, w.cfg.topic); err == nil && now.maxBytes < had {
		w.limits = now
		w.limitRecords()
		return w.enc.maxBytes
	}
	return w.halve(had)
}

// halve is for batches that are too large though nobody says so.
func (w *writer) halve(bytes int) int {
	w.most = max(1, bytes/2)
	w.producers.learn(w.cfg.topic, bounds{batch: w.most})
	return w.most
}

// oneBatch takes from records what makes a batch of at most so many bytes for each
// partition, or of one record.
func oneBatch(all []parcel, most int) (now, later []parcel) {
	full := map[int32]int{}
	for _, p := range all {
		n, had := recordBytes(p.record), full[p.record.Partition]
		if had > 0 && had+n > most {
			full[p.record.Partition] = most // for those behind it too
			later = append(later, p)
			continue
		}
		full[p.record.Partition] = had + n
		now = append(now, p)
	}
	return now, later
}

func count(some []parcel, partition int32) (n int) {
	for _, p := range some {
		if p.record.Partition == partition {
			n++
		}
	}
	return n
}

// hand gives records to the client once more and waits for the answers. It returns those
// that came back again.
func (w *writer) hand(some []parcel) (refused []parcel, err error) {
	errs := make([]error, len(some))
	done := make(chan struct{})
	var left atomic.Int64
	left.Store(int64(len(some)))
	ctx := w.under.context()
	for i, p := range some {
		w.under.produce(ctx, p.record, func(_ *kgo.Record, err error) {
			errs[i] = err
			if left.Add(-1) == 0 {
				close(done)
			}
		})
	}
	if err := w.under.Flush(w.ctx); err != nil {
		return nil, err
	}
	select {
	case <-done:
	case <-w.ctx.Done():
		return nil, w.ctx.Err()
	}
	behind := map[int32]bool{}
	for i, p := range some {
		switch {
		case errs[i] == nil && behind[p.record.Partition]:
			return nil, errOvertaken
		case errs[i] == nil:
			p.slab.acknowledged(p.record, nil)
		case comesBack(errs[i]):
			behind[p.record.Partition] = true
			refused = append(refused, p)
		default:
			return nil, errs[i]
		}
	}
	return refused, nil
}
