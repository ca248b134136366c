package driver

import (
	"bytes"
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// A record's timestamp is its row's event time wherever the topic lets that live, and
// the time of writing elsewhere; a source gets the event time of all of them back.
func TestTimestamps(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, real bool) {
		topic := unique("times")
		var config []string
		if real {
			config = []string{"message.timestamp.after.max.ms", "3600000"} // the default since Kafka 4
		}
		makeTopic(t, client(t, brokers), topic, 1, config...)
		wd := newWorld()
		env := wd.env("snk", 0, 1, sink("topic", topic, "transactional_id_prefix", topic), brokers)
		var said bytes.Buffer
		env.Log = slog.New(slog.NewTextHandler(&said, nil))
		now := clock.Wall().Now().Truncate(time.Millisecond)
		at := func(d time.Duration) int64 { return now.Add(d).UnixMicro() + 7 }
		kept := []int64{at(-24 * time.Hour), at(-time.Minute), at(0), at(30 * time.Minute)}
		moved := []int64{at(-8 * 24 * time.Hour), -1_000_007}
		ahead := []int64{at(14 * time.Hour), at(40 * 365 * 24 * time.Hour)}
		if real {
			moved = append(moved, ahead...)
		} else { // the fake broker has no limit there
			kept = append(kept, ahead...)
		}
		unknown := []int64{0, dataflow.MinTime, dataflow.MaxTime, time.Time{}.UnixMicro()}
		times := slices.Concat(kept, moved, unknown)
		w := openWriter(t, env, nil)
		for range 2 {
			b := batchOf(people(0, len(times))...)
			copy(b.head.Times, times)
			if n, err := w.Write(b, 0); n != len(times) || err != nil {
				t.Fatal(n, err)
			}
		}
		commit(t, openCommitter(t, env), 1, handles(0, 1, prepare(t, w, 1)))
		later := clock.Wall().Now()
		settle(t, client(t, brokers), topic)

		_, recs := visibleIn(t, brokers, topic, true)
		if len(recs) != 2*len(times) {
			t.Fatalf("%d records", len(recs))
		}
		for i, r := range recs {
			i %= len(times)
			if i < len(kept) && r.Timestamp.UnixMilli() != times[i]/1000 {
				t.Errorf("event time %v became %v", time.UnixMicro(times[i]), r.Timestamp)
			}
			if i >= len(kept) && (r.Timestamp.Before(now) || r.Timestamp.After(later)) {
				t.Errorf("event time %v became %v, want the time of writing", time.UnixMicro(times[i]), r.Timestamp)
			}
			if known := i < len(kept)+len(moved); len(r.Headers) != 0 != known {
				t.Errorf("event time %v: headers %v", time.UnixMicro(times[i]), r.Headers)
			}
		}
		if n := wd.count("restamped_records_total"); n != int64(2*len(moved)) {
			t.Errorf("%d records are counted as restamped", n)
		}
		if n := strings.Count(said.String(), "stamped with the time of writing"); n != 1 {
			t.Errorf("said %d times: %s", n, &said)
		}

		r := open(t, wd.env("src", 0, 1, source("topics", topic, "end", "latest"), brokers), nil)
		var got []int64
		for !r.Ended() {
			var b rows[event]
			if _, n, err := r.Poll(&b, 100, new([]spi.Rejected)); err != nil {
				t.Fatal(err)
			} else if n == 0 && !r.Ended() {
				wd.await(t)
			}
			got = append(got, b.head.Times...)
		}
		for i, at := range got {
			if i %= len(times); i < len(kept)+len(moved) && at != times[i] {
				t.Errorf("event time %v was read as %v", time.UnixMicro(times[i]), time.UnixMicro(at))
			}
		}
	})
}

// The limits of a topic follow from its configuration.
func TestLimits(t *testing.T) {
	const now, hour = int64(1_800_000_000_000_000), int64(3_600_000_000)
	const never = math.MaxInt64
	for _, tt := range []struct {
		name           string
		config         string
		oldest, newest int64
	}{
		{"of Kafka", "cleanup.policy=delete retention.ms=604800000 message.timestamp.before.max.ms=9223372036854775807 message.timestamp.after.max.ms=3600000", now - 7*24*hour*9/10, now + hour*9/10},
		{"kept for ever", "cleanup.policy=delete retention.ms=-1", 1, never},
		{"compacted", "cleanup.policy=compact retention.ms=3600000", 1, never},
		{"compacted and deleted", "cleanup.policy=compact,delete retention.ms=3600000", now - hour*9/10, never},
		{"old records are refused", "cleanup.policy=delete retention.ms=36000000 message.timestamp.before.max.ms=3600000", now - hour*9/10, never},
		{"before Kafka 3.6", "cleanup.policy=delete retention.ms=-1 message.timestamp.difference.max.ms=3600000", now - hour*9/10, now + hour*9/10},
		{"stamped by the brokers", "message.timestamp.type=LogAppendTime cleanup.policy=delete retention.ms=1 message.timestamp.after.max.ms=0", 1, never},
	} {
		t.Run(tt.name, func(t *testing.T) {
			config := map[string]string{}
			for _, w := range strings.Fields(tt.config) {
				k, v, _ := strings.Cut(w, "=")
				config[k] = v
			}
			if oldest, newest := limitsOf(config).span(now); oldest != tt.oldest || newest != tt.newest {
				t.Errorf("span = %d, %d, want %d, %d", oldest, newest, tt.oldest, tt.newest)
			}
		})
	}
}
