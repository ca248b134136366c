package tablecopy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// selected returns the rows of a version that the copy has for a split, and whether it has that version.
func (r *rig) selected(split Split, of deltalake.Fingerprint) (got content, ok bool) {
	got.version = of
	r.ok(nil, r.Read(func(v *View) (err error) {
		ok = v.Select(split, versionOf(of))
		for k := range int64(keys) {
			add := func(value string) bool { got.values[k] = append(got.values[k], value); return true }
			err = errors.Join(err, v.Get(keyOf(k), add))
			slices.Sort(got.values[k])
		}
		return err
	}))
	return got, ok
}

// Each held version equals the scan from when it was the newest, whatever else is loaded or dropped meanwhile.
func TestHeldVersionsEqualScans(t *testing.T) {
	for seed := range testenv.Seeds(24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 2))
			r := newRig(t, Options{SpillBytes: []int64{0, 1, 600}[seed%3]})
			r.follow()
			history, held, oldest := []content{r.scan()}, map[Split]content{}, int64(0)
			for range 60 {
				r.change(rng, &oldest)
				history = append(history, r.scan())
				if rng.IntN(2) == 0 || r.table.Latest().Metadata().ID != r.writer.Latest().Metadata().ID {
					r.follow()
				}
				split := Split{Name: fmt.Sprint(rng.IntN(3))}
				want := history[max(0, len(history)-1-rng.IntN(6))]
				there := want.version.Table == r.writer.Latest().Metadata().ID && want.version.Version >= oldest
				switch err := r.Hold(t.Context(), split, versionOf(want.version)); {
				case err == nil:
					held[split] = want
				case there || !errors.Is(err, ErrGone):
					t.Fatal(err)
				}
				for split, want := range held {
					got, ok := r.selected(split, want.version)
					if !ok || !reflect.DeepEqual(got, want) {
						t.Fatalf("split %v has %v\n%v\nwant\n%v", split, ok, got, want)
					}
					if want.version == r.version.fingerprint { // the next update may drop it
						delete(held, split)
					}
				}
			}
		})
	}
}

// A replay reads each file once, and the copy does not keep the versions that it has passed.
func TestAReplayReadsEachFileOnce(t *testing.T) {
	r := newRig(t, Options{})
	var versions []Version
	for i := range 40 {
		if r.append(1, 2); i%10 == 9 {
			r.ok(r.writer.Overwrite(t.Context(), r.rows(3), deltalake.OverwriteOptions{}))
		}
		versions = append(versions, versionOf(r.writer.Latest().Fingerprint()))
	}
	files := 0
	r.onBatch = func() error { files++; return nil }
	r.follow()
	for _, v := range versions {
		r.ok(nil, r.Hold(t.Context(), Split{}, v))
	}
	r.selected(Split{}, r.writer.Latest().Fingerprint())
	r.follow()
	if files != 40 || r.store.count != 1 || len(r.held) != 0 {
		t.Errorf("it has read %d files, and has %d entries and %d old versions", files, r.store.count, len(r.held))
	}
}

func TestCheckFindsLostVersions(t *testing.T) {
	vacuum := deltalake.VacuumOptions{Force: true, None: true}
	for name, c := range map[string]struct {
		change func(*rig, *Log)
		want   string
	}{
		"overwritten": {func(*rig, *Log) {}, "<nil>"},
		"vacuumed":    {func(r *rig, _ *Log) { r.ok(r.writer.Vacuum(r.Context(), vacuum)) }, "version 1: it can no longer"},
		"sealed":      {func(r *rig, _ *Log) { r.ok(r.writer.SealHistory(r.Context())) }, "version 1: it can no longer"},
		"incomplete":  {func(_ *rig, l *Log) { l.NoteGap("a gap") }, "a gap"},
		"cleaned up": {func(r *rig, _ *Log) {
			r.ok(nil, r.writer.WriteCheckpoint(r.Context(), r.writer.Latest()))
			r.removeBefore("_delta_log/", fmt.Sprintf("_delta_log/%020d", 2))
		}, "version 1: it can no longer"},
		"another table": {func(r *rig, _ *Log) {
			r.removeBefore("", "\xff")
			r.create()
			r.append(1)
		}, "version 1: it can no longer"},
		"a new column": {func(r *rig, _ *Log) { r.ok(r.writer.RenameColumn(r.Context(), "w", "x")) }, "the column x"},
	} {
		t.Run(name, func(t *testing.T) {
			r, log := newRig(t, Options{}), NewLog(false)
			r.append(1)
			log.Meet(Split{}, 0, 0, versionOf(r.writer.Latest().Fingerprint()))
			r.ok(r.writer.Overwrite(t.Context(), r.rows(2), deltalake.OverwriteOptions{}))
			c.change(r, log)
			table, err := r.opts.Open(t.Context())
			r.ok(nil, err)
			err = log.Check(t.Context(), table, []string{"K", table.Latest().Schema().Fields[2].Name})
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %s", err, c.want)
			}
		})
	}
}
