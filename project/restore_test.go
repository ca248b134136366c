package project

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/project/config"
)

func TestPreviousRevision(t *testing.T) {
	// A record has the letter of its files, or - for none. The marks are ? for applying, ! for failed, / for partial,
	// and < for going back to revision 2.
	for records, want := range map[string]int64{
		"a? a":                0,
		"a? a b? b":           2,
		"a? a b? b!":          2,
		"a? a b?":             2,
		"a? a b? b! c? c!":    2,
		"a? a b? b b b b? b":  2,
		"a? a b?/ b/ c? c":    2,
		"a? a b? b a?<":       2,
		"a? a b? b a?< a<":    4,
		"a? a -? - b? b":      4,
		"a? a b? b -? -":      4,
		"a? a b? b - - c? c!": 6,
	} {
		var history []api.ProjectRevision
		for i, text := range strings.Fields(records) {
			r := api.ProjectRevision{Revision: int64(i + 1), Files: strings.Trim(text[:1], "-"), State: api.Applied}
			r.Partial, r.Restores = strings.Contains(text, "/"), int64(2*strings.Count(text, "<"))
			if strings.Contains(text, "?") {
				r.State = api.Applying
			} else if strings.Contains(text, "!") {
				r.State = api.ApplyFailed
			}
			history = slices.Insert(history, 0, r)
		}
		if got, err := findRevision(history, Previous); got.Revision != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got revision %d (%v), want %d", records, got.Revision, err, want)
		}
	}
}

func TestSnapshotHasTheSameJobsAndDAGs(t *testing.T) {
	digests := func(c *config.Config, env string) (all []string, p *Project) {
		p, err := Load(t.Context(), testConnectors, c, Options{Environment: env, Lake: emptyLake{}})
		if err != nil {
			t.Fatal(err)
		}
		for _, j := range p.Jobs {
			all = append(all, j.File, j.digest())
		}
		for _, d := range p.DAGs {
			all = append(all, d.File, d.digest())
		}
		return append(all, digestOf(p.Topics, p.Tables, p.Settings, p.Alerts, p.Resources())), p
	}
	repeat := func(dir, env string) api.ProjectFiles {
		c, err := config.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		want, p := digests(c, env)
		stored, err := p.Snapshot()
		if err == nil {
			c, err = unpack(stored, env, t.TempDir())
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := digests(c, env); !slices.Equal(got, want) {
			t.Errorf("%s is restored as\n%v, want\n%v", dir, got, want)
		}
		return stored
	}
	repeat("../examples/lakehouse", config.Dev)
	mustLoad(t, files{"data.csv": "private", ".env": "private", config.FileName: projectFile + `environments:
  dev: {connections: {mysql: &shared {db: {host: h}}}} # private
  prod: {cluster: a, connections: {postgres: {db: {password: private}}}, jobs: {orders: {parallelism: 3}}}
  test: {cluster: b, inherit: prod, connections: {postgres: *shared}}`})
	stored := repeat(".", "test")
	if text := fmt.Sprint(stored.Settings, string(stored.Files[config.FileName].Content)); len(stored.Files) != 2 ||
		strings.Contains(text, "private") {
		t.Errorf("it has %d files, with %s", len(stored.Files), text)
	}
}
