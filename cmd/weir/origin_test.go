package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/deltalake"
)

// With origin: full a row of the result is shown as it was after each step, without the values of secrets. Of one
// that was not in the sample that is said.
func TestOriginShowsSteps(t *testing.T) {
	t.Setenv("SHOP_KEY", "open sesame")
	dir := t.TempDir()
	in, file := filepath.Join(dir, "in.jsonl"), filepath.Join(dir, "prices.yaml")
	var text strings.Builder
	for n := range 1000 {
		fmt.Fprintf(&text, `{"sku":"a%d","price":%d,"note":"open sesame"}`+"\n", n+1, n)
	}
	for path, text := range map[string]string{in: text.String(), file: fmt.Sprintf(`flow: prices
origin: full
parameters: {key: "env:SHOP_KEY"}
source: {files: {path: %q, fields: {sku: string, price: long, note: string}}}
steps:
  - where: price != 1 and note = :key
  - {name: twice, select: {sku: upper(sku), price: price * 2}}
sink: {delta: gold.prices}
`, in)} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := startRig(t, frequentCheckpoints)
	c.finish(file)
	said := c.output("origin", file, "sku=A3")
	for _, want := range []string{"by source (files) from " + in + ", line 3", `{"sku": "a3", "price": 2, "note": "env:SHOP_KEY"}`, `{"sku": "A3", "price": 4}`} {
		if !strings.Contains(said, want) {
			t.Errorf("%s\nwant %s", said, want)
		}
	}
	if said := c.output("origin", file, "source "+in+":2"); !strings.Contains(said, "1 where") || strings.Contains(said, "A2") || !strings.Contains(said, "went no further") {
		t.Errorf("a row that a step dropped: %s", said)
	}
	if said := c.output("origin", file, "sku=A999"); !strings.Contains(said, "not in the sample") {
		t.Errorf("a row beside the sample: %s", said)
	}
}

// reverseSample stores the rows of a table in the opposite order. Several checkpoints can leave them in any.
func reverseSample(t *testing.T, dir string) {
	table := must(deltalake.Open(t.Context(), deltalake.NewFolderStore(dir), deltalake.TableOptions{}))
	must(table.Overwrite(t.Context(), func(yield func(*deltalake.Batch, error) bool) {
		for b, err := range table.Latest().Scan(t.Context(), deltalake.ScanOptions{}) {
			for i := must(b, err).Len; i > 0; i-- {
				if !yield(b.Slice(i-1, i), nil) {
					return
				}
			}
		}
	}, deltalake.OverwriteOptions{}))
}

// The sample goes on behind windows: of a record that was counted the result is shown, and what became of that.
func TestOriginShowsResults(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	in, file := filepath.Join(dir, "in.jsonl"), filepath.Join(dir, "sales.yaml")
	var text strings.Builder
	for n := range 40 {
		fmt.Fprintf(&text, `{"shop":"s%d","price":%d,"at":"2026-03-01T12:%02d:00Z"}`+"\n", n%2, n, n)
	}
	for path, text := range map[string]string{in: text.String(), file: fmt.Sprintf(`flow: sales
origin: full
source: {files: {path: %q, fields: {shop: string, price: long, at: timestamp}, time: at}}
steps:
  - {name: quarters, window: {every: 10m, by: shop, select: {sold: sum(price)}}}
  - {name: hours, window: {every: 1h, by: shop, select: {most: max(sold)}}}
  - {name: cents, select: {shop: shop, most: most * 100}}
sink: {delta: gold.sales}
`, in)} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := startRig(t, frequentCheckpoints)
	c.finish(file)
	reverseSample(t, filepath.Join(must(c.Lake()), "_origin", "sales"))
	said := c.output("origin", file, "source "+in+":3") // shop s0, price 2: 0+2+4+6+8 are sold
	for _, want := range []string{`after source: {"shop": "s0", "price": 2,`, `after quarters: {"shop": "s0",`, `"sold": 20}`, `after hours: {"shop": "s0",`, `"most": 170}`, `after cents: {"shop": "s0", "most": 17000}`} {
		if strings.Count(said, want) != 1 {
			t.Errorf("%s\nwant %s once", said, want)
		}
	}
	if said := c.output("origin", file, "shop=s1"); !strings.Contains(said, `after cents: {"shop": "s1", "most": 17500}`) || strings.Contains(said, "after quarters") || strings.Contains(said, "no further") {
		t.Errorf("a result that does not say where it comes from: %s", said)
	}
	if said := c.output("origin", file, "source "+in+":40"); !strings.Contains(said, "not in the sample") {
		t.Errorf("a row beside the sample: %s", said)
	}
}
