package packs

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/taskmanager/pack"
)

// The leader finds the engine of packs that only the store has, and does not take an unreadable one for current.
func TestOlderEngines(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	exe, err := os.Executable()
	check(err)
	own, err := pack.SumOfProgram(exe)
	check(err)
	sumOf := func(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }
	dir := t.TempDir()
	l := &Library{Loader: &Loader{Dir: dir, Code: pack.Loader{Dir: dir}}, Store: objstore.NewMem(time.Now)}
	var jobs []*fsm.Job
	for _, m := range []pack.Manifest{
		{Name: "plugin", Kind: pack.KindPlugin, Host: own},
		{Name: "older plugin", Kind: pack.KindPlugin, Host: sumOf("older")},
		{Name: "static", Kind: pack.KindStatic, Host: own},
		{Name: "older static", Kind: pack.KindStatic},
	} {
		m.Version, m.Package, m.Sum = 1, "example.com/job", sumOf(m.Name) // its name serves as its code
		manifest, err := json.Marshal(m)
		check(err)
		var file bytes.Buffer
		z := zip.NewWriter(&file)
		code := map[string]string{pack.KindPlugin: "job.so", pack.KindStatic: "job"}[m.Kind]
		for name, content := range map[string][]byte{"manifest.json": manifest, code: []byte(m.Name)} {
			w, err := z.Create(name)
			check(err)
			_, err = w.Write(content)
			check(err)
		}
		check(z.Close())
		check(l.Store.Put(t.Context(), Folder+m.Sum+pack.Suffix, &file, -1))
		jobs = append(jobs, &fsm.Job{Pipeline: dataflow.Pipeline(m.Name), PackHash: m.Sum})
	}
	jobs = append(jobs, &fsm.Job{Pipeline: "lost", PackHash: sumOf("lost")})
	want := []api.OlderEngine{{Job: "older plugin"}, {Job: "older static"}, {Job: "lost", Unchecked: true}}
	testenv.Within(t, testenv.Patience, "the packs are examined", func() error {
		got := l.OlderEngines(t.Context(), jobs)
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}
