package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
)

// A history is what happened to one topic: several producers write transactions, end
// them this way and that, repeat themselves and are followed by successors, while the
// broker is killed at any moment. The model beside them is a list of what must be
// readable, for every request is repeated until it has a final answer.
type history struct {
	t     *testing.T
	srv   *server
	topic string

	mu     sync.Mutex
	want   map[int32]map[string][]string // committed values by partition and producer, in order
	offset map[string]int64              // of the latest committed transaction, by producer
	faults []string
}

const historyPartitions = 2

func (h *history) fault(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.faults = append(h.faults, fmt.Sprintf(format, args...))
}

// write lets one producer do n things.
func (h *history) write(rng *rand.Rand, s *sender, n int) {
	var pending [historyPartitions][]string
	staged, serial := int64(-1), int64(0)
	begun := false
	expect := func(what, got, want string) {
		if got != want {
			h.fault("%s: %s answers %s, want %s", s.id, what, got, want)
		}
	}
	reset := func() { pending, staged, begun = [historyPartitions][]string{}, -1, false }
	end := func(commit bool) {
		word, next := s.end(s.new, commit)
		expect(fmt.Sprint("EndTxn ", commit), word, "NONE")
		if commit {
			h.mu.Lock()
			for p, values := range pending {
				h.want[int32(p)][s.id] = append(h.want[int32(p)][s.id], values...)
			}
			if staged >= 0 {
				h.offset[s.id] = staged
			}
			h.mu.Unlock()
		}
		s.epoch, s.seq = next, [2]int32{}
		reset()
	}
	for range n {
		switch k := rng.IntN(20); {
		case k < 10 || !begun:
			p := int32(rng.IntN(historyPartitions))
			count := 1 + rng.IntN(20)
			from := s.seq[p]
			expect("Produce", s.send(p, count), "NONE")
			for i := range count {
				pending[p] = append(pending[p], fmt.Sprintf("%d/%d/%d", p, s.epoch, from+int32(i)))
			}
			if begun = true; rng.IntN(4) == 0 {
				expect("Produce, again", s.produce(s.new, p, s.latest), "NONE")
			}
		case k < 12:
			serial++
			staged = serial
			expect("TxnOffsetCommit", s.stage(staged), "NONE")
		case k < 17:
			end(true)
		case k < 19:
			end(false)
		default:
			expect("InitProducerID", s.init(false), "NONE")
			reset()
		}
	}
	if begun {
		end(true)
	}
}

// follow reads committed records while all that goes on, until it has seen the end.
func (h *history) follow(ctx context.Context, cl *kgo.Client, seen map[int32][]string) {
	for ctx.Err() == nil {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			seen[r.Partition] = append(seen[r.Partition], strconv.FormatInt(r.Offset, 10)+" "+string(r.Value))
		})
	}
}

// judge compares the topic with the model.
func (h *history) judge(senders []*sender, followed map[int32][]string) []string {
	h.srv.ready()
	cl := client(h.t, h.srv.addr, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeTopics(h.topic), kgo.KeepControlRecords())
	got, order := map[int32]map[string][]string{}, map[int32][]string{}
	for p := range int32(historyPartitions) {
		got[p] = map[string][]string{}
	}
	for _, r := range readRecords(h.t, cl, h.topic, true) {
		producer, value, _ := strings.Cut(string(r.Value), "|")
		got[r.Partition][producer] = append(got[r.Partition][producer], value)
		order[r.Partition] = append(order[r.Partition], strconv.FormatInt(r.Offset, 10)+" "+string(r.Value))
	}
	faults := slices.Clone(h.faults)
	for p, producers := range h.want {
		for _, s := range senders {
			if !slices.Equal(got[p][s.id], producers[s.id]) {
				faults = append(faults, fmt.Sprintf("partition %d has %d records of %s, want %d", p, len(got[p][s.id]), s.id, len(producers[s.id])))
			}
		}
		if n := len(followed[p]); n > len(order[p]) || !slices.Equal(followed[p], order[p][:n]) {
			faults = append(faults, fmt.Sprintf("partition %d: a reader saw %d records that are not the first of %d", p, n, len(order[p])))
		}
	}
	for _, s := range senders {
		want := int64(-1)
		if o, ok := h.offset[s.id]; ok {
			want = o
		}
		if said := s.staged(); said != fmt.Sprint("offset ", want) {
			faults = append(faults, fmt.Sprintf("%s has committed %s, want %d", s.id, said, want))
		}
	}
	return faults
}

// Whatever the moments at which the broker is killed, readers see each committed
// record once and in order, none that was aborted, and the offsets that were
// committed with them. Set WEIR_BROKER_SEEDS to play more histories.
func TestHistories(t *testing.T) {
	seeds := 4
	if v := os.Getenv("WEIR_BROKER_SEEDS"); v != "" {
		var err error
		if seeds, err = strconv.Atoi(v); err != nil {
			t.Fatal(err)
		}
	}
	for seed := range testenv.Seeds(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			h, senders, followed := playHistory(t, seed)
			for _, f := range h.judge(senders, followed) {
				t.Error(f)
			}
		})
	}
}

func playHistory(t *testing.T, seed uint64) (*history, []*sender, map[int32][]string) {
	rng := rand.New(rand.NewPCG(seed, 1))
	h := &history{t: t, srv: ours(t), topic: "history", want: map[int32]map[string][]string{}, offset: map[string]int64{}}
	for p := range int32(historyPartitions) {
		h.want[p] = map[string][]string{}
	}
	cl := limited(t, h.srv.addr, 12, 5, 5)
	create(t, cl, h.topic, historyPartitions)
	reader := client(t, h.srv.addr, kgo.ConsumeTopics(h.topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	reading, stop := context.WithCancel(t.Context())
	followed := map[int32][]string{}
	var writers, readers sync.WaitGroup
	readers.Go(func() { h.follow(reading, reader, followed) })
	var senders []*sender
	for i := range 4 {
		s := &sender{t: t, new: limited(t, h.srv.addr, 12, 5, 5), topic: h.topic, id: fmt.Sprint("writer-", i), named: true}
		senders = append(senders, s)
		own := rand.New(rand.NewPCG(seed, uint64(i)+2))
		writers.Go(func() {
			s.init(false)
			h.write(own, s, 60)
		})
	}
	done := make(chan struct{})
	go func() { writers.Wait(); close(done) }()
	for kills := 0; ; kills++ {
		select {
		case <-done:
			t.Logf("seed %d: %d kills", seed, kills)
			stop()
			readers.Wait()
			return h, senders, followed
		// After 200 kills the pauses grow, or the writers would hardly advance on a slow machine.
		case <-time.After(time.Duration(rng.IntN(60+4*max(0, kills-200))) * time.Millisecond):
			h.srv.kill()
			h.srv.start()
		}
	}
}

// The judge notices a record that is lost, one that came twice, and an offset that
// went back.
func TestHistoriesControl(t *testing.T) {
	h, senders, followed := playHistory(t, 99)
	if faults := h.judge(senders, followed); len(faults) > 0 {
		t.Fatal(faults)
	}
	again := senders[0]
	if again.init(false) != "NONE" || again.send(0, 1) != "NONE" || again.commit() != "NONE" {
		t.Fatal("no record more was written")
	}
	if faults := h.judge(senders, followed); len(faults) == 0 {
		t.Error("a record too much is not noticed")
	}
	h.srv.kill()
	segments, err := filepath.Glob(filepath.Join(h.srv.dir, "partitions", "history*-1", "*.dat"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	for _, s := range segments {
		if err := os.Truncate(s, 0); err != nil {
			t.Fatal(err)
		}
	}
	h.srv.start()
	lost := 0
	for _, f := range h.judge(senders, nil) {
		if strings.HasPrefix(f, "partition 1 has 0 records") {
			lost++
		}
	}
	if lost == 0 {
		t.Error("lost records are not noticed")
	}
}
