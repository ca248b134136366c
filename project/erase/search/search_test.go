package search

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/klauspost/compress/zstd"
	"github.com/parquet-go/parquet-go"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/secret"
)

// The files of these tests are written by other libraries than those of Weir's tables and state.

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newNode returns a node whose lake has a running erasure of some values.
func newNode(t testing.TB, values ...string) Node {
	dir := t.TempDir()
	n := Node{Dir: dir, Lake: dir + "/lake", Checkpoints: dir + "/checkpoints", Secrets: secret.New(dir + "/none")}
	n.Open = func(_ context.Context, at string) (deltalake.Store, error) { return deltalake.NewFolderStore(at), nil }
	plan := model.Erasure{Columns: []model.IdentityColumn{{Identity: "person", Dataset: "t", Column: "who"}}}
	_, err := erasure.Begin(t.Context(), deltalake.NewFolderStore(n.Lake), plan, map[string][]string{"person": values})
	check(t, err)
	return n
}

func put(t testing.TB, n Node, name string, data []byte) {
	name = filepath.Join(n.Dir, name)
	check(t, os.MkdirAll(filepath.Dir(name), 0o755))
	check(t, os.WriteFile(name, data, 0o644))
	old := time.Now().Add(-time.Hour) // nobody is still writing it
	check(t, os.Chtimes(name, old, old))
}

// searchAll returns one line for each remark on a file.
func searchAll(t testing.TB, n Node, all ...Searcher) (lines []string) {
	r := model.SearchRequest{Erasure: 1, Began: time.Now()}
	for _, o := range n.Everything(t.Context(), r, []string{model.LakeRoot, model.CheckpointsRoot}, all) {
		if o.Err != nil {
			lines = append(lines, o.Node+" failed")
		}
		for _, f := range o.Files {
			for _, m := range f.Matches {
				lines = append(lines, fmt.Sprintf("found %s|%s|%v", m.Column, m.Spelling, m.Within))
			}
			if f.Unreadable != "" || f.Opaque != nil {
				lines = append(lines, "unsearched")
			}
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

func parquetOf[T any](t testing.TB, rows ...T) []byte {
	var file bytes.Buffer
	check(t, parquet.Write(&file, rows, parquet.Compression(&parquet.Zstd)))
	return file.Bytes()
}

func gzipped(data []byte) []byte {
	var file bytes.Buffer
	w := gzip.NewWriter(&file)
	_, _ = w.Write(data)
	_ = w.Close()
	return file.Bytes()
}

func zipped(t testing.TB, name string, data []byte) []byte {
	var file bytes.Buffer
	w := zip.NewWriter(&file)
	entry, err := w.Create(name)
	check(t, err)
	_, _ = entry.Write(data)
	check(t, w.Close())
	return file.Bytes()
}

// sorted returns a Pebble table with one row, or with a tombstone if the value is empty.
func sorted(t testing.TB, key, value string) []byte {
	file := new(objstorage.MemObj)
	w := sstable.NewWriter(file, sstable.WriterOptions{TableFormat: sstable.TableFormatPebblev4})
	if value == "" {
		check(t, w.Delete([]byte(key)))
	} else {
		check(t, w.Set([]byte(key), []byte(value)))
	}
	check(t, w.Close())
	return file.Data()
}

type text struct {
	Note string `parquet:"note"`
}

type nested struct {
	Buyer struct {
		Tags []string `parquet:"tags,list"`
	} `parquet:"buyer"`
}

type blob struct {
	Value []byte `parquet:"value"`
}

// Each way to store a value is found, and the same file with another person is not.
func TestEveryFormatIsSearched(t *testing.T) {
	const person, other = "zoë@shop.example", "zoe@shop.exampel"
	const state, magic = "checkpoints/pipelines/p/epochs/1/w.data", "\xf0\x9f\xaa\xb3\xf0\x9f\xaa\xb3"
	plain := func(format string) func(string) []byte {
		return func(who string) []byte { return fmt.Appendf(nil, format, who) }
	}
	for _, tt := range []struct {
		name, path string
		file       func(who string) []byte
		want       string
	}{
		{"a cell", "lake/t/a.parquet", func(who string) []byte { return parquetOf(t, text{who}) }, "note||false"},
		{"another case and blanks", "lake/t/a.parquet",
			func(who string) []byte { return parquetOf(t, text{" " + strings.ToUpper(who)}) }, "note|blanks,case|false"},
		{"decomposed letters", "lake/t/a.parquet",
			func(who string) []byte { return parquetOf(t, text{strings.ReplaceAll(who, "ë", "e\u0308")}) }, "note|case|false"},
		{"a list in a struct", "lake/t/a.parquet", func(who string) []byte {
			var row nested
			row.Buyer.Tags = []string{"x", who}
			return parquetOf(t, row)
		}, "buyer.tags||false"},
		{"JSON in JSON in a cell", "lake/t/a.parquet", func(who string) []byte {
			return parquetOf(t, text{`{"r":"{\"to\":\"\\n` + strings.ReplaceAll(who, "ë", `\\u00eb`) + `\"}"}`})
		}, "note||true"},
		{"a URL in a cell", "lake/t/a.parquet",
			func(who string) []byte { return parquetOf(t, text{"/u?to=" + strings.ReplaceAll(who, "@", "%40")}) }, "note||true"},
		{"a compressed cell", "lake/t/a.parquet",
			func(who string) []byte { return parquetOf(t, blob{gzipped([]byte("to " + who))}) }, "value||true"},
		{"the file of a killed writer", "lake/t/.weir-tmp-1", func(who string) []byte { return parquetOf(t, text{who}) }, "note||false"},
		{"statistics", "lake/t/_delta_log/1.json",
			plain(`{"add":{"stats":"{\"numRecords\":1,\"maxValues\":{\"who\":\"%s\"}}"}}` + "\n{}"), "who||false"},
		{"a repeated field", "lake/letters/a.json", plain(`{"to":"%s","to":"x"}`), "to||false"},
		{"the name of a field", "lake/letters/a.json", plain(`{"by":{"%s":1}}`), "by||true"},
		{"CSV in zstd", "lake/export/a.csv.zst", func(who string) []byte {
			w, _ := zstd.NewWriter(nil)
			return w.EncodeAll(plain("id,who\n1,%s\n")(who), nil)
		}, "||true"},
		{"Parquet in gzip in a pack", "checkpoints/cluster/packs/a.wj",
			func(who string) []byte { return zipped(t, "a.gz", gzipped(parquetOf(t, text{who}))) }, "note||false"},
		{"bytes in a manifest", "checkpoints/pipelines/p/epochs/1/manifest.json", func(who string) []byte {
			return plain(`{"loose":["%s"]}`)(base64.StdEncoding.EncodeToString([]byte("\x00\x07" + who + "Heron")))
		}, "||true"},
		{"a tombstone in the second file of an object", state, func(who string) []byte {
			return append(sorted(t, "a", "b"+magic), sorted(t, "\x00\x01h\x01"+who+"\x00\x00", "")...)
		}, "keys||false"},
		{"a packed row", state, func(who string) []byte { return sorted(t, "k", "\x00\x20\x00\x00\x00Ann"+who+"Heron") }, "values||true"},
		{"the end of a block", "lake/export/a.txt",
			func(who string) []byte { return []byte(strings.Repeat(" ", blockBytes-5) + who + " x") }, "||true"},
		{"the Raft log", "raft/log.db", plain("\x00\x00\x02{\"reason\":\"bad row %s\"}\x00"), "||true"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, person)
			here := Searcher{Name: "here", Do: n.Do}
			put(t, n, tt.path, tt.file(other))
			if got := searchAll(t, n, here); got != nil {
				t.Errorf("another person: got %q, want nothing", got)
			}
			put(t, n, tt.path, tt.file(person))
			if got := searchAll(t, n, here); !slices.Equal(got, []string{"found " + tt.want}) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

type numbers struct {
	Long   int64   `parquet:"long"`
	Double float64 `parquet:"double"`
	Text   string  `parquet:"text"`
}

// A number is found in any type, but not in Weir's own counters, nor as a part of another number.
func TestNumbers(t *testing.T) {
	const state = "checkpoints/pipelines/p/epochs/1/w.data"
	key := "\x01" + string(binary.BigEndian.AppendUint64(nil, 70417^1<<63))
	for _, tt := range []struct {
		name, path string
		file       []byte
		want       []string
	}{
		{"cells", "lake/t/a.parquet", parquetOf(t, numbers{70417, 70417, "070417"}),
			[]string{"found double|type|false", "found long||false", "found text|type|false"}},
		{"other cells", "lake/t/a.parquet", parquetOf(t, numbers{704170, 70417.5, "170417"}), nil},
		{"a partition", "lake/t/who=70417/a.parquet", parquetOf(t, text{}), []string{"found who||false"}},
		{"a size", "lake/t/_delta_log/1.json", []byte(`{"add":{"size":70417,"stats":"{\"numRecords\":70417}"}}`), nil},
		{"a minimum", "lake/t/_delta_log/1.json", []byte(`{"add":{"stats":"{\"numRecords\":1,\"minValues\":{\"who\":70417}}"}}`),
			[]string{"found who||false"}},
		{"a record in a journal", "checkpoints/journal/pipelines/p/1", []byte(`{"record":"{\"who\":70417}"}`), []string{"found ||true"}},
		{"a key", state, sorted(t, key, "v"), []string{"found keys||true"}},
		{"a slot", state, sorted(t, "k", string(binary.LittleEndian.AppendUint64(nil, 70417))), []string{"found values||true"}},
		{"a longer string as a key", state, sorted(t, "\x00h\x01704171\x00\x00", "v"), nil},
		{"an Avro record", "lake/t/a.parquet", parquetOf(t, blob{binary.AppendVarint([]byte{0}, 70417)}), []string{"unsearched"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := newNode(t, "70417")
			put(t, n, tt.path, tt.file)
			if got := searchAll(t, n); !slices.Equal(got, tt.want) {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

// The hashes of a thousand short numbers contain some of those numbers by chance.
func TestTheLedgerIsNoFinding(t *testing.T) {
	var values []string
	for i := range 1000 {
		values = append(values, fmt.Sprint(12000+i))
	}
	if got := searchAll(t, newNode(t, values...)); got != nil {
		t.Errorf("got %q, want nothing", got)
	}
}

// What the search does not understand never counts as searched.
func TestWhatIsNotUnderstoodIsNamed(t *testing.T) {
	whole := parquetOf(t, text{"x"})
	deep := []byte("x")
	for range maxNesting {
		deep = gzipped(deep)
	}
	for path, file := range map[string][]byte{
		"lake/hive/a.orc":                         []byte("ORC\x00\x01\x02"),
		"lake/export/utf16.csv":                   []byte("\xff\xfea\x00"),
		"lake/t/cut.parquet":                      whole[:len(whole)-3],
		"lake/export/cut.gz":                      gzipped([]byte("some text"))[:15],
		"lake/export/deep.gz":                     deep,
		"lake/_outbox/p/s/0.json":                 []byte("weirseal1\x00\x01"),
		"checkpoints/pipelines/p/epochs/1/w.data": sorted(t, "k", "v")[1:],
	} {
		n := newNode(t, "ann@shop.example")
		put(t, n, path, file)
		if got := searchAll(t, n); !slices.Equal(got, []string{"unsearched"}) {
			t.Errorf("%s: got %q, want it unsearched", path, got)
		}
	}
}

// Task managers read each shared file once. If one is lost, its share is still read, but its folder is not.
func TestTaskManagersShareTheFiles(t *testing.T) {
	n := newNode(t, "ann@shop.example")
	const files = 5 * batchFiles
	for i := range files {
		put(t, n, fmt.Sprintf("lake/t/%04d.txt", i), nil)
	}
	put(t, n, "lake/t/0000.txt", []byte("to ann@shop.example"))
	var reads [2]atomic.Int64
	worker := func(i int) Searcher {
		return Searcher{Name: fmt.Sprint("tm", i), TakesShared: true,
			Do: func(ctx context.Context, r model.SearchRequest) (model.SearchResult, error) {
				reads[i].Add(int64(len(r.Files)))
				return n.Do(ctx, r)
			}}
	}
	got := searchAll(t, n, worker(0), worker(1))
	const ofTheLedger = 2
	if a, b := reads[0].Load(), reads[1].Load(); a == 0 || b == 0 || a+b != files+ofTheLedger || len(got) != 1 {
		t.Errorf("they have read %d and %d files, and found %q", a, b, got)
	}
	lost := Searcher{Name: "lost", TakesShared: true, Do: func(context.Context, model.SearchRequest) (model.SearchResult, error) {
		return model.SearchResult{}, errors.New("it was lost")
	}}
	if got := searchAll(t, n, lost); !slices.Equal(got, []string{"found ||true", "lost failed"}) {
		t.Errorf("with a lost node: got %q", got)
	}
}

// A compaction moves the person between the listing and the read. They are found, or else the sweep says so.
func TestFilesThatMoveAreFollowed(t *testing.T) {
	for moves := range maxPasses + 1 {
		at, reads := 0, map[string]int{}
		result, err := Sweep{
			List: func(context.Context) iter.Seq2[model.StoredFile, error] {
				return maps.All(map[model.StoredFile]error{{Path: "still"}: nil, {Path: fmt.Sprint(at)}: nil})
			},
			Search: func(_ context.Context, files []model.StoredFile) (r model.SearchResult, _ error) {
				for _, f := range files {
					reads[f.Path]++
					switch {
					case f.Path == "still":
					case at < moves:
						at++
						r.Files = append(r.Files, model.SearchedFile{StoredFile: f, Vanished: true})
					default:
						r.Files = append(r.Files, model.SearchedFile{StoredFile: f, Matches: []model.Match{{Count: 1}}})
					}
				}
				return r, nil
			},
			Parallel: 1, Fleeting: func(string) bool { return false },
		}.Run(t.Context())
		check(t, err)
		if len(result.Files) != 1 || reads["still"] != 1 || (result.Files[0].Matches != nil) != (moves < maxPasses) ||
			(result.Files[0].Unreadable != "") != (moves == maxPasses) {
			t.Errorf("%d moves: got %+v after the reads %v", moves, result.Files, reads)
		}
	}
}

// For random values and texts, the finder agrees with strings.Contains.
func TestFinderAgreesWithPlainSearch(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	letters := []rune("abAB1-éÉ")
	random := func(n int) string {
		text := make([]rune, n)
		for i := range text {
			text[i] = letters[r.IntN(len(letters))]
		}
		return string(text)
	}
	hits := 0
	for range 20 {
		values := []string{"a" + random(4), "b" + random(5+r.IntN(3))}
		f, err := newNode(t, values...).finder(t.Context(), 1)
		check(t, err)
		for range 50 {
			text, got := random(r.IntN(6000)), false
			f.Packed([]byte(text), func(model.Match) { got = true })
			has := func(value string) bool { return strings.Contains(strings.ToLower(text), strings.ToLower(value)) }
			if want := slices.ContainsFunc(values, has); got != want {
				t.Fatalf("%q in %q: got %v, want %v", values, text, got, want)
			} else if want {
				hits++
			}
		}
	}
	if hits < 100 || hits > 900 {
		t.Errorf("%d of 1,000 texts had a value, so one side is hardly tested", hits)
	}
}

type order struct {
	ID    int64  `parquet:"id"`
	Email string `parquet:"email"`
	Body  string `parquet:"body"`
}

// BenchmarkSearch shows that a thousand people cost little more than one. The bytes are those of the decoded cells.
func BenchmarkSearch(b *testing.B) {
	email := func(i int) string { return fmt.Sprintf("%s%d@shop.example", strings.Repeat("a", 1+i%20), i) }
	rows, size := make([]order, 100_000), 0
	for i := range rows {
		rows[i] = order{int64(i), email(i), fmt.Sprintf(`{"id":%d,"email":%q,"street":"Mill Road %[1]d"}`, i, email(i))}
		size += 8 + len(rows[i].Email) + len(rows[i].Body)
	}
	for _, people := range []int{1, 1000} {
		b.Run(fmt.Sprint(people), func(b *testing.B) {
			var values []string
			for i := range people {
				values = append(values, email(len(rows)+i))
			}
			n := newNode(b, values...)
			put(b, n, "lake/t/a.parquet", parquetOf(b, rows...))
			b.SetBytes(int64(size))
			for b.Loop() {
				if got := searchAll(b, n); got != nil {
					b.Fatal(got)
				}
			}
		})
	}
}
