package flowjob_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/flow/flowtest"
	"github.com/weirstream/weir/flow/from"
)

// group writes the members of a process group. A line is a processor, "NAME TYPE {PROPERTIES} MORE MEMBERS", or a
// connection, "FROM > RELATIONSHIP > TO". The processors In, Out and Topic need not be declared.
func group(lines ...string) string {
	var processors, connections []string
	text := strings.Join(lines, "\n")
	for _, usual := range []string{`In TailFile {"File to Tail":"/log"}`, `Out PutFile {"Directory":"/out"}`, `Topic PublishKafka {"topic":"t","bootstrap.servers":"k:1"}`} {
		name, _, _ := strings.Cut(usual, " ")
		if strings.Contains(text, name+" >") || strings.Contains(text, "> "+name) {
			lines = append(lines, usual)
		}
	}
	for _, line := range lines {
		if ends := strings.Split(line, " > "); !strings.Contains(line, "{") {
			connections = append(connections, fmt.Sprintf(`{"source":{"id":%q},"selectedRelationships":[%q],"destination":{"id":%q}}`, ends[0], ends[1], ends[2]))
			continue
		}
		part := strings.SplitN(line, " ", 3)
		name, _, _ := strings.Cut(part[0], "#")
		processors = append(processors, fmt.Sprintf(`{"identifier":%q,"name":%q,"type":"x.%s","properties":%s}`, part[0], name, part[1], part[2]))
	}
	return fmt.Sprintf(`"processors":[%s],"connections":[%s]`, strings.Join(processors, ","), strings.Join(connections, ","))
}

// outcome returns the flows and the notes of an import, or "refused: " and its faults.
func outcome(t *testing.T, made *from.Result, err error) string {
	t.Helper()
	if err != nil {
		checkDrafts(t, err)
		return "refused: " + err.Error()
	}
	text := ""
	for _, f := range made.Flows {
		if _, err := flow.Parse(f.Name, f.Text); err != nil {
			t.Errorf("%v\n%s", err, f.Text)
		}
		text += string(f.Text)
	}
	return text + fmt.Sprint(made.Notes)
}

// expect checks that an outcome has a text. A text that begins with "!" belongs to a refusal.
func expect(t *testing.T, got, want string) {
	t.Helper()
	want, refused := strings.CutPrefix(want, "!")
	if !strings.Contains(got, want) || strings.HasPrefix(got, "refused: ") != refused || strings.Contains(got, "hidden") {
		t.Errorf("want %q (refused: %v), got:\n%s", want, refused, got)
	}
}

// Each property, relationship, connection and schedule is translated with its meaning, or refused by name.
func TestNiFiMeaning(t *testing.T) {
	const get, look = `Get GetFile {"Input Directory":"/in"}`, `Look EvaluateJsonPath {"Destination":"flowfile-attribute","n":"$.n"}`
	query := func(sql string) string {
		text, err := json.Marshal(sql)
		if err != nil {
			t.Fatal(err)
		}
		return group(`Q QueryRecord {"q":`+string(text)+`}`, "In > success > Q", "Q > q > Out")
	}
	route := func(condition string) string {
		return group(look, `R RouteOnAttribute {"r":"`+condition+`"}`, "In > success > Look", "Look > matched > R", "R > r > Out")
	}
	ask := func(schedule string) string {
		return group(`Ask InvokeHTTP {"HTTP URL":"https://api.test"},`+schedule, "Ask > Response > Out")
	}
	convert := func(reader string) string {
		return group(`C ConvertRecord {"Record Reader":"r"}`, "In > success > C", "C > success > Out") + `,"controllerServices":[{"identifier":"r","name":"Reader",` + reader + `}]`
	}
	for _, tt := range []struct{ name, group, want string }{
		{"unknown property", group(`Ask InvokeHTTP {"HTTP URL":"https://api.test","Proxy Host":"hidden"},"schedulingPeriod":"1 min"`, "Ask > Response > Out"), "!Ask, Proxy Host: this property has no counterpart"},
		{"property with another value", group(`Get GetFile {"Input Directory":"/in","Minimum File Age":"5 min"}`, "Get > success > Out"), "!Minimum File Age: only the value 0 sec"},
		{"irrelevant property", group(`Get GetFile {"Input Directory":"/in","Batch Size":"7","Minimum File Age":"0 secs"}`, "Get > success > Out"), "Batch Size = 7 has no effect"},
		{"expression in a fixed value", group(`Get GetFile {"Input Directory":"/in/${now()}"}`, "Get > success > Out"), "!needs a fixed value"},
		{"schema of a reader", convert(`"type":"x.JsonTreeReader","properties":{"schema-access-strategy":"schema-name"}`), "!Reader, schema-access-strategy: a schema is found by name only"},
		{"reader that infers", convert(`"type":"x.JsonTreeReader","properties":{"schema-access-strategy":"infer-schema","schema-name":"${schema.name}"}`), "flow: In"},
		{"another JSON reader", convert(`"type":"x.JsonPathReader"`), "!JsonPathReader cannot be translated"},
		{"advanced rules", group(`U UpdateAttribute {},"annotationData":"<criteria><rules>"`, "In > success > U", "U > success > Out"), "!advanced rules"},

		{"weeks", ask(`"schedulingPeriod":"2 weeks"`), "every: 336h"},
		{"fraction", ask(`"schedulingPeriod":"1.5 mins"`), "every: 90s"},
		{"no unit of NiFi", ask(`"schedulingPeriod":"1 month"`), "!want a time"},
		{"cron", group(get+`,"schedulingPeriod":"0 0 5 * * ?","schedulingStrategy":"CRON_DRIVEN"`, "Get > success > Out"), "!CRON schedule"},

		{"after a sink", group("In > success > Out", "Out > success > Topic"), "!Topic follows the relationship success of Out"},
		{"after a sink in a fork", group(`Two PutFile {"Directory":"/2"}`, "In > success > Out", "In > success > Two", "Two > success > Topic"), "!Topic follows"},
		{"log after a sink", group(`Log LogAttribute {}`, "In > success > Out", "Out > success > Log"), "Log only logs"},
		{"original", group(`S SplitText {}`, "In > success > S", "S > splits > Topic", "S > original > Out"), `Out: {files: {path: "/out", format: text}}`},
		{"unknown relationship", group("In > success > Out", "In > invalid > Topic"), "!relationship invalid"},
		{"unmatched gets nothing", group(look, "In > success > Look", "Look > matched > Out", "Look > unmatched > Topic"), "Topic gets no records"},
		{"failures are processed", group(look, `U UpdateAttribute {}`, "In > success > Look", "Look > matched > Out", "Look > failure > U", "U > success > Topic"), "!U follows the relationship failure"},
		{"two places for failures", group(look, `Two PutFile {"Directory":"/2"}`, "In > success > Look", "Look > matched > Out", "Look > failure > Two", "Out > failure > Topic"), "!both get failures"},
		{"output port", group(`S SplitText {}`, "In > success > S", "S > splits > Out", "S > original > P") + `,"outputPorts":[{"identifier":"P","name":"P"}]`, `"queued/In/P"`},
		{"input port", group("In > success > Out", "P > x > Topic") + `,"inputPorts":[{"identifier":"P"}]`, "!Topic gets its records from no processor"},
		{"circle of funnels", group("In > success > F", "F > x > G", "G > x > F") + `,"funnels":[{"identifier":"F"},{"identifier":"G"}]`, "!leads nowhere"},
		{"equal names", group(`A#1 TailFile {"File to Tail":"/a"}`, `a#2 TailFile {"File to Tail":"/b"}`, "A#1 > success > Out", "a#2 > success > Out"), "flow: a-2"},

		{"files past a route", group(get, `R RouteOnAttribute {"r":"${filename:endsWith('.pdf')}"}`, "Get > success > R", "R > r > Out"), `path: "/out", as: whole`},
		{"files renamed", group(get, `U UpdateAttribute {"filename":"x"}`, "Get > success > U", "U > success > Out"), "name_column"},
		{"more copies than a function has arguments", group(`G GenerateFlowFile {"Custom Text":"x"},"schedulingPeriod":"1 sec"`, `D DuplicateFlowFile {"Number of Copies":"100"}`, "G > success > D", "D > success > Out"), ",99,100'"},
		{"file as one message", group(get, "Get > success > Topic"), "!each FlowFile of Get as one message"},
		{"file split into lines", group(get, `S SplitText {}`, "Get > success > S", "S > splits > Topic"), "value: line"},
		{"header lines", group(get, `S SplitText {"Header Line Count":"1"}`, "Get > success > S", "S > splits > Topic"), "!Header Line Count"},
		{"repetition in a file filter", group(`Get GetFile {"Input Directory":"/in","File Filter":"ab*"}`, "Get > success > Out"), `names: "ab*"`},
		{"Avro", group(`T QueryDatabaseTable {"Database Connection Pooling Service":"d","Table Name":"t","Maximum-value Columns":"id"},"schedulingPeriod":"1 min"`, "T > success > Out") +
			`,"controllerServices":[{"identifier":"d","type":"x.DBCPConnectionPool","properties":{"Database Connection URL":"jdbc:postgresql://db/shop"}}]`, "!needs the columns of Avro"},
		{"quoted argument", group(`Run ExecuteProcess {"Command":"sh","Command Arguments":"-c \"echo a\""},"schedulingPeriod":"1 min"`, "Run > success > Out"), `["sh", "-c", "echo a"]`},

		{"attribute of an earlier record", group(look, `S SplitJson {"JsonPath Expression":"$.items"}`, `R RouteOnAttribute {"r":"${n:isEmpty()}"}`,
			"In > success > Look", "Look > matched > S", "S > split > R", "R > r > Out"), "'n', _kept)"},
		{"deleted attribute", group(look, `U UpdateAttribute {"Delete Attributes Expression":"(?!uuid).*"}`, `R RouteOnAttribute {"r":"${n:isEmpty()}"}`,
			"In > success > Look", "Look > matched > U", "U > success > R", "R > r > Out"), "!U may delete it"},
		{"integer division", route("${n:divide(2):gt(1)}"), "nifi_el('n:divide(2):gt(1)'"},
		{"unknown function", route("${hostname():isEmpty()}"), "!hostname is not supported"},
		{"text equals a number", route("${n:equals(7)}"), "= '7'"},
		{"invalid pattern", route("${n:find('a(b')}"), "!no regular expression"},
		{"distinct", query("SELECT DISTINCT a FROM FLOWFILE WHERE a = 1"), "!DISTINCT"},
		{"offset", query("SELECT * FROM FLOWFILE WHERE a = 1 OFFSET 2"), "!OFFSET cannot"},
		{"division in SQL", query("SELECT * FROM FLOWFILE WHERE a / 2 = 1"), "!/ cannot"},
		{"aggregate", query("SELECT count (*) AS n FROM FLOWFILE"), "!function count"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+tt.group+`}}`))
			expect(t, outcome(t, made, err), tt.want)
		})
	}
}

// A group sees its own parameter context and those that it inherits from, and the variables of the groups around it.
func TestNiFiScopes(t *testing.T) {
	const contexts = `"parameterContexts":{"base":{"parameters":[{"name":"root","value":"/data"},{"name":"shop","value":"none"}]},
		"east":{"inheritedParameterContexts":["base"],"parameters":[{"name":"shop","value":"east"},{"name":"key","sensitive":true}]}}`
	for _, tt := range []struct{ context, file, want string }{
		{"east", "#{root}/#{'shop'}/${day}/${kind}", `"/data/east/inner/logs"`},
		{"base", "/##{root}/#{shop}", `"/#{root}/none"`},
		{"", "/#{shop}", "!no value for the parameter #{shop}"},
		{"east", "/#{key}", "!no value for the parameter #{key}"},
	} {
		made, err := from.NiFi("a.json", fmt.Appendf(nil, `{%s,"flowContents":{"variables":{"day":"outer","kind":"logs"},"processGroups":[
			{"parameterContextName":%q,"variables":{"day":"inner"},%s},{"variables":{"kind":"other"}}]}}`,
			contexts, tt.context, group(`T TailFile {"File to Tail":"`+tt.file+`"}`, "T > success > Out")))
		expect(t, outcome(t, made, err), tt.want)
	}
}

// In a query, double quotes name a column, and a string keeps its commas, backslashes and keywords.
func TestNiFiQueryQuotes(t *testing.T) {
	made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+group(
		`Q QueryRecord {"q":"SELECT \"id\", 'a, b' AS note FROM FLOWFILE WHERE \"file name\" = 'it''s c:\\new limit'"}`, "In > success > Q", "Q > q > Out")+`}}`))
	if err != nil {
		t.Fatal(err)
	}
	f, err := flow.Parse("a.yaml", append(made.Flows[0].Text, `tests:
  - given: [{id: 1, file name: "it's c:\\new limit"}, {id: 2, file name: other}]
    expect: {Out: [{id: 1, note: "a, b"}]}
`...))
	if err != nil {
		t.Fatal(err)
	}
	if results, err := flowtest.Run(f); err != nil || len(results) != 1 || results[0].Says != "" {
		t.Errorf("%v, %v\n%s", results, err, made.Flows[0].Text)
	}
}

// A setting that Flume acts on is translated with its meaning, or refused by name. R stands for the source.
func TestFlumeMeaning(t *testing.T) {
	const agent = "a.sources = r\na.channels = c\na.sinks = k\na.channels.c.type = memory\nR.type = netcat\nR.bind = localhost\nR.port = 4444\nR.channels = c\n" +
		"a.sinks.k.type = org.apache.flume.sink.kafka.KafkaSink\na.sinks.k.channel = c\na.sinks.k.kafka.bootstrap.servers = k:1\n"
	const (
		first   = "R.interceptors = i\nI.type = "
		extract = first + "regex_extractor\nI.regex = (x)\nI.serializers = s\nI.serializers.s.name = key\n"
		choose  = extract + "R.selector.type = multiplexing\nR.selector.header = key\nR.selector.mapping.x = c\n"
	)
	for settings, want := range map[string]string{
		first + "regex_filter\nI.regex = ^(?!DEBUG)":                     "!interceptors.i.regex: ^(?!DEBUG) is no regular expression",
		first + "search_replace\nI.searchPattern = [a-z&&[^x]]":          "!means something else in Java",
		first + "search_replace":                                         "!searchPattern: it is missing",
		first + `static` + "\nI.value = \\ud83d\\ude00\n":                "\U0001F600",
		extract + "I.serializers = s t\nI.serializers.t.name = two":      "!only 1 groups",
		extract + "a.sinks.k.timestampHeader = key":                      "!timestampHeader",
		extract + "R.interceptors = i j\nR.interceptors.j.type = static": "coalesce(nullif(",
		choose + "R.selector.optional.y = c":                             "an optional channel loses no events",
		choose + "R.selector.default = c d":                              "!selector.default",
		"a.sinks.k.kafka.producer.value.serializer = x.Avro":             "!only ByteArraySerializer",
		"R.type = syslogtcp\nR.format.regex = x":                         "!custom syslog formats",
		"R.max-line-length = 9":                                          "up to 1 MiB",
	} {
		made, err := from.Flume("a.conf", []byte(strings.NewReplacer("R.", "a.sources.r.", "I.", "a.sources.r.interceptors.i.").Replace(agent+settings)), "")
		expect(t, outcome(t, made, err), want)
	}
}
