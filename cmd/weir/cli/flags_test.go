package cli

import (
	"reflect"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirstream/weir/internal/memtune"
)

// Counts and sizes are read as people write them, and anything else is refused by
// flag and value.
func TestNumbers(t *testing.T) {
	for _, tt := range []struct {
		text  string
		value pflag.Value
		want  int64 // 0: refused
		shown string
	}{
		{"100000", new(Count), 100_000, "100k"},
		{"100k", new(Count), 100_000, "100k"},
		{"10M", new(Count), 10_000_000, "10M"},
		{"2B", new(Count), 2_000_000_000, "2B"},
		{"12345", new(Count), 12_345, "12345"},
		{"0", new(Count), 0, "0"},
		{"-1k", new(Count), 0, "0"},
		{"9999999999B", new(Count), 0, "0"},
		{"ten", new(Count), 0, "0"},
		{"1048576", new(memtune.ByteSize), 1 << 20, "1MiB"},
		{"512MiB", new(memtune.ByteSize), 512 << 20, "512MiB"},
		{"1GiB", new(memtune.ByteSize), 1 << 30, "1GiB"},
		{"1000", new(memtune.ByteSize), 1000, "1000"},
		{"1GB", new(memtune.ByteSize), 0, "0"},
		{"9999999TiB", new(memtune.ByteSize), 0, "0"},
		{"", new(memtune.ByteSize), 0, "0"},
		{"90d", new(Span), int64(90 * 24 * time.Hour), "2160h0m0s"},
		{"12h", new(Span), int64(12 * time.Hour), "12h0m0s"},
		{"-1d", new(Span), 0, ""},
		{"200000d", new(Span), 0, ""},
		{"90", new(Span), 0, ""},
	} {
		err := tt.value.Set(tt.text)
		got := reflect.ValueOf(tt.value).Elem().Int()
		if (err == nil) != (tt.want != 0) || got != tt.want || tt.value.String() != tt.shown {
			t.Errorf("%q: %d, %v, shown as %s; want %d, shown as %s", tt.text, got, err, tt.value, tt.want, tt.shown)
		}
	}
}
