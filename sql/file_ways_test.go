package sql

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unsafe"

	web "github.com/weirstream/weir/connectors/http/driver"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/sql/replay"
	"github.com/weirstream/weir/stream"
)

const (
	saleColumns = "id int, note string, price decimal(8,2), sold_on date, paid boolean, spare int"
	selectSales = "SELECT id, note, CAST(CAST(price AS decimal(8,2)) AS string), CAST(sold_on AS string), paid FROM "
)

// Every way into Weir gives the known rows of a file, or refuses it for the same reason.
func TestFilesMeanTheSameEverywhere(t *testing.T) {
	t.Parallel()
	o, files := newWorld(t), refusedFiles()
	for seed := range testenv.Seeds(4) {
		c := chooser{rand.New(rand.NewPCG(seed, 1)), map[string][]int{}}
		for _, format := range slices.Concat(slices.Repeat([]string{"csv"}, 5), slices.Repeat([]string{"json"}, 5)) {
			f, err := c.file(format)
			o.must(err)
			files = append(files, f)
		}
	}
	options := o.options()
	duck := begin(t, options)
	options.Dialect = "spark"
	spark := begin(t, options)
	schema, err := deltalake.ParseColumns(strings.Split(saleColumns, ", ")...)
	o.must(err)
	for i, f := range files {
		putFiles(t, o.dir, map[string]string{fmt.Sprint(i, "/sales"): f.content})
		dir := fmt.Sprint(o.dir, "/", i)
		fill := strings.NewReplacer("$dir", dir, "$format", f.format, "$encoding", cmp.Or(f.encoding, "utf-8"),
			"$columns", saleColumns, "$header", map[string]string{"csv": ", 'header' = 'true'"}[f.format])
		ways := 0
		check := func(way string, s *Session, setUp, from string, err error) {
			ways++
			name, out := strings.NewReplacer("$t", fmt.Sprint("t", i, "_", ways)), &record{}
			if err == nil && setUp != "" {
				err = s.Run(t.Context(), fill.Replace(name.Replace(setUp)), &record{})
			}
			if err == nil {
				err = s.Run(t.Context(), selectSales+fill.Replace(name.Replace(from))+" ORDER BY id", out)
			}
			if f.refused && !strings.Contains(fmt.Sprint(err), f.want) || !f.refused && fmt.Sprint(out.lines) != f.want {
				t.Errorf("%s of %q\n got %q, %v\nwant %q", way, f.content, out.lines, err, f.want)
			}
		}
		const declare = "CREATE TEMPORARY TABLE $t ($columns) WITH ('path' = '$dir', 'format' = '$format', " +
			"'encoding' = '$encoding', 'connector' = "
		const given = "('encoding' = '$encoding'$header"
		either := []*Session{duck, spark}[i%2]
		check("the source of flows", duck, declare+"'files')", "$t", nil)
		check("filesystem", duck, declare+"'filesystem')", "$t", nil)
		check("COPY INTO", either,
			"CREATE TABLE $t ($columns); COPY INTO $t FROM '$dir' FILEFORMAT = $format FORMAT_OPTIONS "+given+")", "$t", nil)
		check("a view", spark, "CREATE TEMPORARY VIEW $t ($columns) USING $format OPTIONS "+given+", path '$dir')", "$t", nil)
		check("read_files", either, "",
			"read_files('$dir', format => '$format', encoding => '$encoding', schema => '$columns')", nil)
		if f.format == "csv" {
			check("an external table", duck,
				"CREATE TABLE $t ($columns) USING CSV OPTIONS "+given+") LOCATION '$dir'", "$t", nil)
		}
		check("weir table", duck, "", "'$dir.parquet'", load(t, dir, f, schema))
		if !f.refused {
			check("inferred types", duck, "", "'$dir.parquet' AS q(id, note, price, sold_on, paid)", load(t, dir, f, nil))
		}
		check("HTTP", duck, "", "'$dir.parquet'", saveBatches(dir, schema, polled(o, f, schema)))
	}
}

func load(t *testing.T, dir string, f saleFile, table *deltalake.Schema) error {
	options := intake.Options{Text: textfile.Options{Encoding: f.encoding}}
	source, err := intake.Open(t.Context(), []string{dir + "/sales"}, table, options)
	if err != nil {
		return err
	}
	return saveBatches(dir, source.Schema, source.Rows(t.Context()))
}

func saveBatches(dir string, schema *deltalake.Schema, batches iter.Seq2[*deltalake.Batch, error]) error {
	var file bytes.Buffer
	_, err := deltalake.WriteParquet(&file, schema, batches)
	return errors.Join(err, os.WriteFile(dir+".parquet", file.Bytes(), 0o600))
}

// polled returns the rows that the HTTP source of a flow finds in a response with a file.
func polled(o *world, f saleFile, schema *deltalake.Schema) iter.Seq2[*deltalake.Batch, error] {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset="+cmp.Or(f.encoding, "utf-8"))
		_, _ = io.WriteString(w, f.content)
	}))
	defer server.Close()
	connector := web.Spec(nil)
	connectors := spec.NewRegistry(connector)
	in, err := connectors.Source(connector.Name).Open(spec.Values{
		"url": {server.URL}, "format": {strings.Replace(f.format, "json", "ndjson", 1)},
	}, schema.Fields)
	o.must(err)
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		stream.Write((&scan.Scan{Input: in, Schema: schema}).Read(g, "in"), "out", stream.Sink{Kind: "none"})
		return nil
	})
	o.must(err)
	env, err := replay.Env(job, job.Graph().Operators[0], connectors)
	o.must(err)
	woken := make(chan struct{}, 100)
	env.Wake = func() { woken <- struct{}{} }
	runner, err := job.NewSource("in")
	o.must(err)
	reader, err := connector.Source.Driver.Open(o.t.Context(), env, nil, runner)
	o.must(err)
	defer reader.Close()
	items := runner.NewBatch(0)
	for items.Len() == 0 && err == nil {
		<-woken
		_, _, err = reader.Poll(items, 100, nil)
	}
	rows, decoder := deltalake.NewBatch(schema), jsoncodec.NewRowReader(schema, nil)
	for _, item := range unsafe.Slice((*[]byte)(items.Base()), items.Len()) {
		err = cmp.Or(err, decoder.Read(item, rows))
	}
	return func(yield func(*deltalake.Batch, error) bool) { yield(rows, err) }
}

// What Spark's defaults read stays as it is, although a flow would find more in it.
func TestSparkDefaultsForFiles(t *testing.T) {
	duck, s := bothDialects(t)
	landFiles(t, s, "semi.csv", "a;b\n1.234;x\n", "names.csv", "a, b ,,A\n\"\", x,\\N,\"p\\\"q\"\n,,,\n",
		"one.csv", "a\n\nb\n", "nulls/a.csv", `,N,""`,
		"bad/a.csv", "1,x\ntwo,y\n", "time.csv", "at\n2026-07-01 12:00:00\n2026-07-01T12:00:00Z\n", "short.csv", "a,b\n1\n",
		"casts.json", `{"t": 1700000000, "d": "2026-01", "m": 1.255, "o": {}, "v": [1]}`, "case.json", `{"a": 1, "A": 2}`)
	landFiles(t, s, "nan.json", `[{"a": NaN, "b": "NaN"}, {"a": -Infinity}]`, "mac.csv", "a\rb\rc\n",
		"long.csv", strings.Repeat("x", 300_000)+",y\n")
	const view = "\ncreate or replace temporary view v "
	play(t, s, `select * from csv.´DIR/semi.csv´ => a;b 1.234;x
		select * from csv.´DIR/one.csv´ => a <nil> b`+
		view+`using csv options (path 'DIR/semi.csv', sep ';', header true, inferSchema true)
		select a + 1 from v => 2.234`+
		view+`using csv options (path 'DIR/names.csv', header true)
		select a, b, column2, A_1 from v => <nil>| x|\N|p"q <nil>|<nil>|<nil>|<nil>`+
		view+`using csv options (path 'DIR/short.csv', header true, mode 'FAILFAST') !! only 1 of the 2 cells`+
		view+`(t timestamp, d date, m decimal(5,2), o string, v variant) using json options (path 'DIR/casts.json')
		select string(t), string(d), string(m), o, to_json(v) from v => 2023-11-14 22:13:20|2026-01-01|1.26|{}|[1]
		select * from json.´DIR/nan.json´ => NaN|NaN -Inf|<nil>
		select * from csv.´DIR/mac.csv´ => a b c
		select ´1´ from read_files('DIR/bad', header=>true) => two
		select _c1 from csv.´DIR/long.csv´ => y
		select * from json.´DIR/case.json´ !! differ only in letter case
		create table bad (n int, s string) using csv location 'DIR/bad'
		select s from bad => x y
		create table nulls (a string, b string, c string) using csv options (nullValue 'N') location 'DIR/nulls'
		select a is null, b is null, c is null from nulls => true|true|false`+
		view+`using csv options (path 'DIR/nulls', nullValue 'N')
		select _c0 is null, _c1 is null, _c2 is null from v => true|true|false
		select count(n) from bad !! a.csv: line 2: field n: "two" is not a number
		set time zone 'Europe/Oslo'
		select unix_seconds(at) % 86400 div 3600 from read_files('DIR/time.csv') => 10 12
		select unix_seconds(at) % 86400 div 3600 from read_files('DIR/time.csv', timeZone=>'-01:00') => 13 12
		select * from read_files('DIR/time.csv', 'csv') !! with each option once`)
	play(t, duck, `create temp view a as from csv.´DIR/one.csv´; create temp view b as from read_files('DIR/one.csv')
		create view c as from read_files('DIR/one.csv', header=>false); select 1; select 2
		select count(*) from a; select count(*) from b; select count(*) from c => 3 1 2`)
}

func TestSourcesReadTimesInTheSessionZone(t *testing.T) {
	t.Parallel()
	o := newWorld(t)
	options := o.options()
	options.Dialect = "spark"
	s := begin(t, options)
	ask(t, s, "SET TIME ZONE 'Europe/Oslo'")
	for format, line := range map[string]string{"csv": "1970-01-01 03:00:00", "json": `{"t": "1970-01-01 03:00:00"}`} {
		for _, connector := range []string{"files", "filesystem"} {
			expect(t, s, fmt.Sprintf(`CREATE TEMPORARY TABLE %s_%s (t TIMESTAMP_LTZ) WITH ('connector' = '%[1]s',
				'format' = '%s', 'path' = '%s'); SELECT unix_seconds(t) FROM %[1]s_%s`,
				connector, format, o.file(format, line)), "7200")
		}
	}
}

// A server reads no text file outside its lake, whether a statement or a link names it.
func TestServerReadsNoTextOutsideItsLake(t *testing.T) {
	s, _ := bothDialects(t)
	landFiles(t, s, "outside.csv", "private\n", "lake/open/in/a.csv", "public\n")
	play(t, s, "create table open.t (s string)")
	if err := os.Symlink(filepath.Dir(s.lake.Root)+"/outside.csv", s.lake.Root+"/open/in/link.csv"); err != nil {
		t.Fatal(err)
	}
	play(t, begin(t, Options{Lake: s.lake.Root, Confined: true}), `from csv.´DIR/lake/open/in/a.csv´ => public
		from csv.´DIR/lake/open/in/link.csv´ !! link.csv
		from read_files('DIR/outside.csv') !! outside`)
}
