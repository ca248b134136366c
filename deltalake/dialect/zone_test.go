package dialect

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
)

// The table of offsets agrees with package time, also beyond its ends, and its conversions invert each other.
func TestLocalTime(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, name := range strings.Fields("Europe/Dublin Pacific/Apia Australia/Lord_Howe Africa/Casablanca PST -03:30") {
		z, err := spark.LocalTimeOf(name)
		if err != nil {
			t.Fatal(err)
		}
		for i := range 4000 {
			at := time.Date(1700+r.IntN(700), 1, 1, r.IntN(366*24), 0, 0, 0, z.Location())
			if change, _ := at.ZoneBounds(); i%2 == 0 && !change.IsZero() {
				at = change.Add(time.Duration(r.IntN(9)-4) * 30 * time.Minute)
			}
			_, offset := at.Zone()
			instant := at.UnixMicro()
			local := instant + int64(offset)*second
			first := z.Instant(local)
			if z.Local(instant) != local || z.InstantLike(local, instant) != instant || first > instant ||
				z.Local(first) != local || z.Reaches(z.Latest(instant)+1) <= instant {
				t.Fatalf("the conversions of %v in %s disagree", at, name)
			}
		}
	}
}

func TestShownTimesHaveTheirOffset(t *testing.T) {
	for want, v := range map[string]value{
		"1970-01-01 01:00:00+01:00":         epoch,
		`["1970-01-01T01:00:00.000+01:00"]`: apply("make_array", column.ListOf(timestamp), epoch),
	} {
		got, err := value{e: Settings{Zone: "Europe/Oslo"}.Shown(v.e, v.t)}.evaluate()
		if got.Str != want {
			t.Errorf("got %q (%v), want %s", got.Str, err, want)
		}
	}
}
