package flowjob_test

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/from"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig/cluster"
)

// A fileFlow imports and runs flows in a folder, for which their graphs have /DIR.
type fileFlow struct {
	*testing.T
	dir string
}

func (f fileFlow) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fileFlow) put(name, content string) {
	f.check(os.MkdirAll(path.Join(f.dir, path.Dir(name)), 0o777))
	f.check(os.WriteFile(path.Join(f.dir, name), []byte(content), 0o666))
	f.check(os.Chtimes(path.Join(f.dir, name), time.Time{}, time.Unix(1e9, 0))) // a source waits for recent files
}

func (f fileFlow) translate(services string, graph ...string) (*from.Result, error) {
	text := fmt.Sprintf(`{"flowContents":{%s,"controllerServices":%s}}`, group(graph...), services)
	return from.NiFi("a.json", []byte(strings.ReplaceAll(text, "/DIR", f.dir)))
}

func (f fileFlow) run(services string, graph ...string) {
	made, err := f.translate(services, graph...)
	f.check(err)
	f.Logf("%s", made.Flows[0].Text)
	parsed, err := flow.Parse("a.yaml", made.Flows[0].Text)
	f.check(err)
	c := cluster.Start(f, node.Options{Jobs: map[string]node.Build{"job": parsed.Graph}})
	c.RunToEnd(node.RunRequest{Pack: "job", Parallelism: 1, Bounded: true})
	c.Stop()
}

// read returns the contents of the files that match a pattern.
func (f fileFlow) read(pattern string) (contents []string) {
	names, _ := fs.Glob(os.DirFS(f.dir), pattern)
	for _, name := range names {
		content, err := os.ReadFile(path.Join(f.dir, name))
		f.check(err)
		contents = append(contents, string(content))
	}
	return contents
}

// records returns the sorted records of files with JSON Lines, or with a header and semicolons.
func (f fileFlow) records(files ...string) (all []string) {
	for _, file := range files {
		if strings.HasPrefix(file, "{") {
			for line := range strings.Lines(file) {
				all = append(all, fmt.Sprintf("%#v", objectOrText(line)))
			}
			continue
		}
		r := csv.NewReader(strings.NewReader(strings.ReplaceAll(file, `\"`, `""`))) // NiFi escapes with a backslash
		r.Comma = ';'
		rows, err := r.ReadAll()
		f.check(err)
		for i := 1; i < len(rows); i++ {
			record := map[string]string{}
			for k, name := range rows[0] {
				record[name] = rows[i][k]
			}
			all = append(all, fmt.Sprintf("%q", record))
		}
	}
	slices.Sort(all)
	return all
}

const getFiles = `From GetFile {"Input Directory":"/DIR/in"}`

func TestSameFilesAsNiFi(t *testing.T) {
	text, err := os.ReadFile("../from/recordings/nifi-1.28.1-records.jsonl")
	fileFlow{T: t}.check(err)
	for line := range bytes.Lines(text) {
		var r recording
		fileFlow{T: t}.check(json.Unmarshal(line, &r))
		if strings.HasPrefix(r.Name, "messages") {
			t.Run(r.Name, r.replay)
			continue
		}
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			f := fileFlow{t, t.TempDir()}
			for i, content := range r.Given {
				f.put(fmt.Sprint("in/", strings.Repeat("sub/", i%3), i), content)
			}
			f.run(string(r.Services), append(r.Graph, getFiles)...)
			for _, sink := range slices.Sorted(maps.Keys(r.NiFi)) {
				got, want := f.records(f.read(sink+"/part-*")...), f.records(r.NiFi[sink]...)
				if want == nil || !slices.Equal(got, want) {
					only := func(a, b []string) []string {
						return slices.DeleteFunc(slices.Clone(a), func(x string) bool { return slices.Contains(b, x) })
					}
					t.Errorf("%s has %d records and NiFi %d:\n got %s\nNiFi %s", sink, len(got), len(want), only(got, want), only(want, got))
				}
			}
		})
	}
}

const recordServices = `[{"identifier":"csv","type":"CSVReader"},{"identifier":"json","type":"JsonRecordSetWriter"},
{"identifier":"text","type":"CSVReader","properties":{"schema-access-strategy":"csv-header-derived"}},
{"identifier":"dated","type":"CSVReader","properties":{"Date Format":"yyyy"}},
{"identifier":"typed","type":"CSVReader","properties":{"schema-access-strategy":"schema-text-property","Skip Header Line":"true",
"schema-text":"{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"a\",\"type\":\"int\"}]}"}},
{"identifier":"avro","type":"AvroReader"},{"identifier":"to-avro","type":"AvroRecordSetWriter"},
{"identifier":"parquet","type":"ParquetReader"},{"identifier":"to-parquet","type":"ParquetRecordSetWriter"}]`

func convertRecord(reader, writer string) string {
	return fmt.Sprintf(`%s ConvertRecord {"record-reader":%[1]q,"record-writer":%q}`, reader, writer)
}

// inLine connects each processor with the next.
func inLine(processors ...string) []string {
	graph := slices.Clone(processors)
	for i, next := range processors[1:] {
		words, relation := strings.Fields(processors[i]), "success"
		if words[1] == "SplitText" {
			relation = "splits"
		}
		graph = append(graph, words[0]+" > "+relation+" > "+strings.Fields(next)[0])
	}
	return graph
}

func TestNiFiFilesKeepTheirFolders(t *testing.T) {
	f := fileFlow{t, t.TempDir()}
	f.put("0/top.csv", "a\n1\n")
	f.put("0/ä/day=1/deep.csv", "a\n2\n")
	const gzip = `Zip CompressContent {"Compression Format":"gzip","Update Filename":"true","Mode":%q}`
	f.pass(0, fmt.Sprintf(gzip, "compress"))
	f.pass(1, fmt.Sprintf(gzip, "decompress"), convertRecord("typed", "to-avro"))
	f.pass(2, convertRecord("avro", "json"))
	got := f.records(slices.Concat(f.read("3/part-*"), f.read("3/ä/day=1/part-*"))...)
	if !slices.Equal(got, f.records(`{"a":1}`, `{"a":2}`)) || f.read("1/ä/day=1/deep.csv.gz") == nil || len(f.read("3/part-*")) != 1 {
		t.Errorf("got %s", got)
	}
}

// pass runs a flow from the folder with a number to the next one.
func (f fileFlow) pass(i int, steps ...string) {
	source := []string{fmt.Sprintf(`List ListFile {"Input Directory":"/DIR/%d/"}`, i), `Log LogAttribute {}`, `Fetch FetchFile {}`}
	sink := fmt.Sprintf(`Put PutFile {"Directory":"/DIR/%d/${path}"}`, i+1)
	f.run(recordServices, inLine(append(append(source, steps...), sink)...)...)
}

func TestNiFiParquetFiles(t *testing.T) {
	f := fileFlow{t, t.TempDir()}
	f.put("0/x/a.csv", "a\n1\n")
	f.pass(0, convertRecord("typed", "to-parquet"))
	f.pass(1, convertRecord("parquet", "json"))
	if got := f.read("2/x/part-*"); !slices.Equal(got, []string{"{\"a\":1}\n"}) {
		t.Errorf("got %q", got)
	}
}

func TestNiFiFileOptions(t *testing.T) {
	const put, keep = `Put PutFile {"Directory":"/out"}`, `From GetFile {"Input Directory":"/in","Keep Source File":"true","Polling Interval":"2 min"}`
	const account = ` {"Hostname":"h","Username":"u","Port":"21","Remote Path":"/x"}`
	toJSON := convertRecord("csv", "json")
	for want, graph := range map[string][]string{ // a part of the flow, or after "!" of the error
		"repeat: 2m":                 inLine(keep, toJSON, `Log LogAttribute {}`),
		"!one output for each name":  inLine(keep, toJSON, put),
		"!copies a whole file once":  inLine(keep, put),
		`permissions: "750"`:         inLine(getFiles, `Put PutFile {"Directory":"/out","Permissions":"rwxr-x---"}`),
		"day=%Y%m%d":                 inLine(getFiles, `Set UpdateAttribute {"to":"/out/day=${now():format('yyyyMMdd')}"}`, `Put PutFile {"Directory":"${to}"}`),
		"!below one fixed directory": inLine(getFiles, `Put PutFile {"Directory":"${path}"}`),
		`"ftp://u@h/x/*"`:            inLine("List ListFTP"+account, `Fetch FetchFTP {"Hostname":"${ftp.remote.host}"}`, "Put PutFTP"+account),
		"format: parquet":            inLine("Get GetFTP"+account, `Put PutParquet {"Directory":"/out","record-reader":"typed"}`),
		"format: avro":               inLine(getFiles, `Avro ConvertAvroToJSON {}`, put),
		"!needs the columns of Avro": inLine(getFiles, convertRecord("csv", "to-avro"), put),
		"!which fields are times":    inLine(getFiles, convertRecord("dated", "json"), put),
		"!disagree":                  inLine(getFiles, `Split SplitText {}`, toJSON, put),
		"!repeats no header":         inLine(getFiles, `Split SplitText {"Header Line Count":"1"}`, put),
		"!as one message":            inLine(getFiles, toJSON, `To PublishKafka {"topic":"t","bootstrap.servers":"k:1"}`),
		"!the same kind of reader":   append(inLine(getFiles, toJSON, put), "From > success > Put"),
		"!with other settings":       append(inLine(getFiles, toJSON, put), convertRecord("text", "json"), "From > success > text", "text > success > Put"),
	} {
		made, err := fileFlow{t, "/data"}.translate(recordServices, graph...)
		want, fails := strings.CutPrefix(want, "!")
		got := fmt.Sprint(err)
		if err == nil {
			got = string(made.Flows[0].Text)
		}
		if fails != (err != nil) || !strings.Contains(got, want) {
			t.Errorf("want %s, got %s", want, got)
		}
	}
}
