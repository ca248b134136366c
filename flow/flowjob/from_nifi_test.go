package flowjob_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/from"
)

// checkDrafts checks that the drafts of a failed import are rejected for their placeholders, and its other flows valid.
func checkDrafts(t *testing.T, err error) {
	t.Helper()
	e, ok := errors.AsType[*from.DraftError](err)
	if !ok {
		return
	}
	if len(e.Drafts) == 0 {
		t.Errorf("no flow is a draft: %v", err)
	}
	for _, f := range e.Result.Flows {
		_, err := flow.Parse(f.Name, f.Text)
		if slices.Contains(e.Drafts, f.Name) != (err != nil) || err != nil && !strings.Contains(err.Error(), "replace this placeholder") {
			t.Errorf("%v\n%s", err, f.Text)
		}
	}
}

func TestNiFiDraft(t *testing.T) {
	_, err := from.NiFi("a.json", []byte(`{"flowContents":{`+group(`Score ExecuteScript {"Script Body":"hidden"}`, `Mail PutEmail {}`, `Two TailFile {"File to Tail":"/2"}`,
		"In > success > Score", "Score > success > Out", "In > success > Mail", "Two > success > Out")+`}}`))
	checkDrafts(t, err)
	e, ok := errors.AsType[*from.DraftError](err)
	if !ok || len(e.Faults) != 2 || !slices.Equal(e.Drafts, []string{"In"}) {
		t.Fatalf("got %#v", err)
	}
	expect(t, string(e.Result.Flows[1].Text), `sinks:
  Out:
    files: {path: "/out"}
    steps:
      - placeholder: "Score: weir has no counterpart of ExecuteScript"
  Mail: {placeholder: "Mail: weir has no counterpart of PutEmail"}`)
}

func TestNiFiFileFormats(t *testing.T) {
	const template = `<?xml version="1.0"?><template><snippet><processGroups><contents>
<processors><id>1</id><name>In</name><type>x.TailFile</type><config><properties><entry><key>Unset</key></entry>
<entry><key>File to Tail</key><value>${file}</value></entry></properties></config></processors>
<processors><id>2</id><name>U</name><type>x.UpdateAttribute</type>
<relationships><name>success</name><autoTerminate>true</autoTerminate></relationships></processors>
<connections><source><id>1</id></source><destination><id>2</id></destination><selectedRelationships>success</selectedRelationships></connections>
</contents><variables><entry><key>file</key><value>/log</value></entry></variables></processGroups></snippet></template>`
	const same = "tail: {path: \"/log\"}\nsinks:\n  U: {blackhole: {}}"
	g := group(`U UpdateAttribute {},"autoTerminatedRelationships":["success"]`, "In > success > U")
	for _, tt := range []struct{ text, want string }{
		{template, same},
		{`{"header":{},"content":{"flowSnapshot":{"flowContents":{` + g + `}}}}`, same},
		{`{"header":{},"content":{"componentType":"PROCESS_GROUP",` + g + `}}`, same},
		{strings.Replace(template, "x.UpdateAttribute", "x.Wait", 1), "!a:4:1: U: weir has no counterpart of Wait"},
		{template[:200], "!not a NiFi template"},
		{"<project/>", "!no element template"},
		{strings.Repeat("<a>", 300), "!200 levels"},
	} {
		made, err := from.NiFi("a", []byte(tt.text))
		expect(t, outcome(t, made, err), tt.want)
	}
}

func TestNiFiSourcesAndSinks(t *testing.T) {
	const (
		services = `,"funnels":[{"identifier":"F"}],"controllerServices":[
			{"identifier":"db","type":"x.DBCPConnectionPool","properties":{"Database Connection URL":"jdbc:mysql://db/shop"}},
			{"identifier":"json","type":"x.JsonTreeReader"},{"identifier":"to-json","type":"x.JsonRecordSetWriter"},
			{"identifier":"any-csv","type":"x.CSVReader"},{"identifier":"to-csv","type":"x.CSVRecordSetWriter"},
			{"identifier":"csv","type":"x.CSVReader","properties":{"Schema Access Strategy":"schema-name","Schema Registry":"schemas","Schema Name":"s"}},
			{"identifier":"schemas","type":"x.AvroSchemaRegistry","properties":{"s":"{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"n\",\"type\":\"int\"}]} // one field"}}]`
		tick  = `G GenerateFlowFile {"Custom Text":"{}","shop":"north"},"schedulingPeriod":"1 hour"`
		get   = `Get GetFile {"Input Directory":"/in"}`
		look  = `Look EvaluateJsonPath {"Destination":"flowfile-attribute","n":"$.n"}`
		table = `"Table Name":"t","Statement Type":"INSERT"`
	)
	query := func(sql string) string {
		return group(tick, `Q ExecuteSQLRecord {"Database Connection Pooling Service":"db","Record Writer":"to-json","SQL Query":"`+sql+`"}`, "G > success > Q", "Q > success > Out")
	}
	convert := func(reader, writer string) string {
		return group(get, `C ConvertRecord {"Record Reader":"`+reader+`","Record Writer":"`+writer+`"}`, "Get > success > C", "C > success > Out")
	}
	ask := func(url string, more ...string) string {
		return group(append(more, tick, look, `Ask InvokeHTTP {"HTTP URL":"`+url+`"}`, "G > success > Look", "Look > matched > Ask", "Ask > Response > Out")...)
	}
	to := func(sink string) string { return group(tick, "S "+sink, "G > success > S") }
	diamonds := []string{"In > success > U0", `U40 PutFile {"Directory":"/o"}`}
	for i := range 40 {
		edge := fmt.Sprintf("U%d > success > U%d", i, i+1)
		diamonds = append(diamonds, fmt.Sprintf(`U%d UpdateAttribute {}`, i), edge, edge)
	}
	for _, tt := range []struct{ group, want string }{
		{group(tick, "G > success > Topic"), `timer: {every: 1h, text: "{}"}`},
		{group(tick, "G > success > F"), `path: "queued/G/G-success"`},
		{to(`UpdateAttribute {}`), `path: "queued/G/S"`},
		{group(get+`,"scheduledState":"DISABLED"`, "Get > success > Out"), "!Get: it is disabled in NiFi"},
		{query("SELECT * FROM ${shop}"), `mysql: {query: "SELECT * FROM north", repeat: 1h}`},
		{query("DELETE FROM t"), "!want one SELECT"},
		{to(`PutDatabaseRecord {"Record Reader":"json","Database Connection Pooling Service":"db",` + table + `}`), `mysql: {table: "t", match_columns: true, extra_fields: ignore}`},
		{group(`C ConvertJSONToSQL {`+table+`}`, `S PutSQL {"JDBC Connection Pool":"db"}`, "In > success > C", "C > sql > S"), "match_columns"},
		{to(`PutSQL {}`), "!only for the inserts"},
		{convert("csv", "to-json"), `format: csv, separator: ",", header: false, fields: {"n": "string?"}`},
		{convert("csv", "to-csv"), `path: "/out", format: csv, header: true`},
		{convert("any-csv", "to-json"), "infer_types: true"},
		{convert("json", "to-csv"), "infer_columns: true"},
		{group(get, `S SplitJson {"JsonPath Expression":"$"}`, "Get > success > S", "S > split > Topic"), "format: json_array"},
		{group(get, `X ExtractText {"a":"(.)"}`, "Get > success > X", "X > matched > Out"), "!acts once for each FlowFile of Get"},
		{ask("https://api.test/${shop}/${n}"), `request: {url: "https://api.test/north/{_url}"`},
		{ask("https://${n}/"), "!write the host"},
		{ask("https://api.test/", `R RetryFlowFile {}`, "Ask > Retry > R", "R > retry > Ask", "R > retries_exceeded > Topic"), "errors: {retry: {times: 3, within: 90s}, then: {kafka:"},
		{ask("https://api.test/", "Look > matched > Topic", "Ask > Response > Topic"), "!between two forks"},
		{to(`InvokeHTTP {"HTTP URL":"https://api.test/","HTTP Method":"PUT"}`), `method: PUT, body: line, content_type: "application/octet-stream"`},
		{to(`PutHDFS {"Directory":"/${shop}/day=${now():format('yyyy-MM-dd')}","Hadoop Configuration Resources":"/c/core-site.xml"}`), `path: "hdfs:///north/?conf_dir=%2Fc", folder: "day=%Y-%m-%d", time: clock`},
		{to(`PutS3Object {"Bucket":"b","Object Key":"${shop}/${filename}","Secret Key":"hidden"}`), `"s3://b/north?region=us-west-2"`},
		{to(`PutS3Object {"Bucket":"b","Object Key":"latest"}`), "!names its own files"},
		{group(`L ListS3 {"Bucket":"b","Prefix":"in/"}`, `G FetchS3Object {"Bucket":"${s3.bucket}"}`, "L > success > G", "G > success > Out"), `"s3://b/in/?region=us-west-2", watch: 10s, as: whole`},
		{group(`G GetHDFS {"Directory":"/in"}`, "G > success > Out"), `"hdfs:///in/", watch: 10s, as: whole, after: delete`},
		{group(diamonds...), "!16 paths through one processor"},
	} {
		made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+tt.group+services+`}}`))
		expect(t, outcome(t, made, err), tt.want)
	}
}
