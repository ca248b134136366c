package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/secret"
)

// With origin: full the lake has once what each step made of the first records, also behind a step that spreads them,
// and no secret.
func TestFlowKeepsSample(t *testing.T) {
	t.Setenv("SHOP_KEY", "open sesame")
	dir := t.TempDir()
	in, lake := filepath.Join(dir, "in.jsonl"), filepath.Join(dir, "lake")
	var text strings.Builder
	for n := range 1000 {
		fmt.Fprintf(&text, `{"n":%d,"key":"open sesame"}`+"\n", n)
	}
	if err := os.WriteFile(in, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := flow.Parse("n.yaml", fmt.Appendf(nil, `
flow: numbers
origin: full
parameters: {key: "env:SHOP_KEY"}
source: {files: {path: %q, fields: {n: long, key: string, at: "timestamp?"}, time: at}}
steps:
  - where: n != 1 and key = :key
  - {name: once, dedupe: {by: n, within: 1h}}
  - {name: twice, select: {n: n * 2}}
sink: {delta: gold/numbers}
`, in))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: filepath.Join(dir, "node"), Jobs: map[string]Build{"numbers": f.Graph}, CheckpointInterval: 20 * time.Millisecond,
		Settings: map[string]string{"lake.root": lake}, Secrets: secret.New(dir)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: "numbers", Parallelism: 2}); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(t.Context(), 10*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	table, err := deltalake.Open(t.Context(), deltalake.NewFolderStore(filepath.Join(lake, f.SampleTable())), deltalake.TableOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got := map[int64][]string{}
	for b, err := range table.Latest().Scan(t.Context(), deltalake.ScanOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		for i := range b.Len {
			value := func(name string) column.Scalar { return column.ScalarAt(b.Column(name), i) }
			got[value("offset").Int] = append(got[value("offset").Int], value("step").Str+" "+value("row").Str)
		}
	}
	if len(got) != 20 {
		t.Errorf("%d records are in the sample, want 20", len(got))
	}
	for line, all := range got {
		n := line - 1
		read := fmt.Sprintf(`{"n": %d, "key": "env:SHOP_KEY", "at": null}`, n)
		want := []string{"source " + read}
		if n != 1 {
			want = append(want, "1 where "+read, "once "+read, fmt.Sprintf(`twice {"n": %d}`, 2*n))
		}
		slices.Sort(all)
		if slices.Sort(want); !slices.Equal(all, want) {
			t.Errorf("line %d: %q, want %q", line, all, want)
		}
	}
}
