package broker

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Retention deletes records only where the cleanup policy includes delete, and there also in the active segment.
func TestRetentionFollowsCleanupPolicy(t *testing.T) {
	dir := t.TempDir()
	b := start(t, dir, nil)
	cl, ctx := client(t, b.Addr()), within(t)
	adm := kadm.NewClient(cl)
	old := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	topics := map[string]struct {
		policy, segmentBytes string
		at                   time.Time
		start                int64
	}{
		"compacted": {"compact", "14", old, 0},
		"both":      {"compact,delete", "14", old, 3},
		"quiet":     {"delete", "1000000", old, 3},
		"timeless":  {"delete", "14", time.UnixMilli(-1), 0},
	}
	for name, tt := range topics {
		configs := map[string]*string{"cleanup.policy": &tt.policy, "segment.bytes": &tt.segmentBytes, "retention.ms": new("86400000")}
		if _, err := adm.CreateTopic(ctx, 1, 1, configs, name); err != nil {
			t.Fatal(err)
		}
		for _, key := range []string{"a", "b", "c"} {
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: name, Key: []byte(key), Timestamp: tt.at}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, err := (&call{Broker: b}).deleteTo(b.topic("compacted"), 0, 2); !errors.Is(err, kerr.PolicyViolation) {
		t.Errorf("DeleteRecords on a compacted topic: %v", err)
	}
	b.sweepTopics()
	cl.Close()
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = start(t, dir, nil)
	for name, tt := range topics {
		if got := b.topic(name).logs[0].Bounds(); got.Start != tt.start || got.End != 3 {
			t.Errorf("%s has the offsets %+v, want %d to 3", name, got, tt.start)
		}
	}
}

// A setting that the broker does not honour is accepted with a warning, and its default applies.
func TestSettingsAreHonouredOrReported(t *testing.T) {
	for _, tt := range []struct{ name, honoured, ignored string }{
		{"min.insync.replicas", "1", "2"},
		{"compression.type", "producer", "zstd"},
		{"preallocate", "false", "true"},
		{"unclean.leader.election.enable", "false", "true"},
		{"leader.replication.throttled.replicas", "", "*"},
		{"max.compaction.lag.ms", "60000", "0"},
		{"segment.jitter.ms", "0", "5"},
		{"local.retention.ms", "-2", "60000"},
		{"retention.ms", "-1", "-5"},
		{"segment.bytes", "14", "0"},
		{"min.cleanable.dirty.ratio", "0.01", "half"},
	} {
		for value, applies := range map[string]bool{tt.honoured: true, tt.ignored: false} {
			var log strings.Builder
			s, err := settings{}.with(map[string]*string{tt.name: &value})
			(&Broker{log: slog.New(slog.NewTextHandler(&log, nil))}).warnIgnored(&topic{settings: s})
			if err != nil || (s.get(tt.name) == value) != applies || strings.Contains(log.String(), tt.name) == applies {
				t.Errorf("%s=%s: %s is in effect, with %v and the log %q", tt.name, value, s.get(tt.name), err, log.String())
			}
		}
	}
	for name, value := range map[string]string{"compression.type": "zip", "segment.ms": "soon", "colour": "red"} {
		if _, err := (settings{}).with(map[string]*string{name: &value}); !errors.Is(err, kerr.InvalidConfig) {
			t.Errorf("%s=%s: got %v", name, value, err)
		}
	}
	if got := (settings{map[string]string{"retention.ms": "7d"}}).number("retention.ms"); got != -1 {
		t.Errorf("an unreadable stored retention counts as %d", got)
	}
}
