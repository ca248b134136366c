package flowjob_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/flow/from"
)

const (
	everyHour      = `G GenerateFlowFile {"Custom Text":"{}","key":"hidden"},"schedulingPeriod":"1 hour"`
	readID         = `Look EvaluateJsonPath {"Destination":"flowfile-attribute","id":"$.id"}`
	portAndServers = `,"funnels":[{"identifier":"F"}],"outputPorts":[{"identifier":"P","name":"Done"}],"controllerServices":[
	{"identifier":"db","type":"x.DBCPConnectionPool","properties":{"Database Connection URL":"jdbc:mysql://db/shop"}},
	{"identifier":"json","type":"x.JsonTreeReader"},{"identifier":"to-json","type":"x.JsonRecordSetWriter"},
	{"identifier":"by-password","type":"x.StandardOauth2AccessTokenProvider"},
	{"identifier":"tokens","name":"Tokens","type":"x.StandardOauth2AccessTokenProvider","properties":{
		"authorization-server-url":"https://id.test/","grant-type":"client_credentials","client-id":"c","client-secret":"hidden","scope":"a b"}}]`
)

// A graphCase is a process group and a text that expect takes.
type graphCase struct{ group, want string }

func checkGraphs(t *testing.T, cases []graphCase) {
	t.Helper()
	for _, tt := range cases {
		made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+tt.group+portAndServers+`}}`))
		expect(t, outcome(t, made, err), tt.want)
	}
}

// afterTimer returns a group in which a timer leads to a processor S.
func afterTimer(processor string, more ...string) string {
	return group(append(more, everyHour, "S "+processor, "G > success > S")...)
}

func TestNiFiGraphs(t *testing.T) {
	const (
		publish = `PublishKafka {"topic":"t","bootstrap.servers":"k:1"}`
		query   = `QueryRecord {"Record Reader":"json","Record Writer":"to-json","q":"SELECT * FROM FLOWFILE"}`
		balance = `DistributeLoad {"Number of Relationships":"2"}`
	)
	checkGraphs(t, []graphCase{
		{group("In > success > P", "In > success > Out"), `"queued/In/Done"`},
		{group("In > success > F", "In > success > Out"), "NiFi keeps a copy of its relationship success"},
		{afterTimer(`PutEmail {},"scheduledState":"DISABLED"`), `"queued/G/G-success"`},
		{afterTimer(`LogAttribute {}`, "S > success > P"), `"queued/G/Done"`},
		{afterTimer(`UpdateAttribute {}`, "S > success > S"), `"queued/G/S"`},
		{afterTimer(`UpdateAttribute {}`, "S > success > S", "S > success > Out"), "!part of a cycle"},
		{afterTimer(publish, "S > failure > P"), "its failures leave the definition"},
		{afterTimer(publish, "L LogAttribute {}", "S > failure > L", "L > success > P"), "its failures leave the definition"},
		{afterTimer(publish, "S > success > P"), "!Done follows the relationship success of S"},
		{afterTimer(publish, "S > success > P", "S > failure > P"), `"queued/G/Done"`},
		{afterTimer(publish, "S > failure > Out", "Out > success > P"), "!Done follows the relationship success of Out"},
		{afterTimer(publish, `Same PutFile {"Directory":"/out"}`, "S > failure > Out", "G > success > Topic", "Topic > failure > Same"), `errors: {files: {path: "/out"`},
		{group(`Get GetFile {"Input Directory":"/in"}`, "Get > success > Out", "Out > success > P"), `"queued/Get/Done", as: whole`},
		{afterTimer(query, "S > q > Out", "S > original > Topic"), "!Topic follows the relationship original"},
		{afterTimer(query, "S > q > Out", "S > original > Topic", "S > failure > Topic"), "Topic: {kafka:"},
		{afterTimer(balance, "S > 1 > Out", "S > 2 > Topic"), "spread: evenly"},
		{group(`G GenerateFlowFile {"Custom Text":"${UUID()}","Batch Size":"3"},"schedulingPeriod":"1 min"`, "G > success > Out"), `each: {_copy: "split('0,1,2', ',')"}`},
		{afterTimer(balance, "S > 1 > Out"), "!the relationship 2 one destination"},
		{afterTimer(balance, "S > 1 > Out", "S > 2 > Topic", "Out > success > P"), "!remove the forks"},
		{afterTimer(`ControlRate {"Rate Control Criteria":"flowfile count","Maximum Rate":"45"}`, "S > success > Out"), "limit: {rows: 45, per: 1m0s}"},
		{afterTimer(`ControlRate {"Maximum Rate":"1 MB"}`, "S > success > Out"), "!only the number of records"},
		{afterTimer(`DuplicateFlowFile {"Number of Copies":"5000"}`, "S > success > Out"), "!at most 1000"},
		{group(`G GetKafka {"ZooKeeper Connection String":"z:1","Topic Name":"a"}`, `S PutKafka {"Known Brokers":"k:1","Topic Name":"b"}`, "G > success > S"), "connections.kafka.zookeeper-z-1.bootstrap.servers"},
		{group(`G ConsumeMQTT {"Broker URI":"ssl://m:1","Topic Filter":"a/#","Username":"u","Password":"hidden"}`, "G > Message > Out"), `url: "mqtts://m:1", user: "u", password: "${secret:g-password}"`},
		{afterTimer(`PublishMQTT {"Broker URI":"tcp://m:1","Topic":"a"}`), "!only JSON objects"},
		{group(everyHour, readID, `J AttributesToJSON {"Attributes List":"id","Destination":"flowfile-content"}`, `M PublishMQTT {"Broker URI":"tcp://m:1","Topic":"a"}`,
			"G > success > Look", "Look > matched > J", "J > success > M"), `mqtt: {url: "mqtt://m:1", topic: "a"`},
	})
}

func cronTimer(version, times string) string {
	return group(`G GenerateFlowFile {},"bundle":{"version":"`+version+`"},"schedulingStrategy":"CRON_DRIVEN","schedulingPeriod":"`+times+`"`, "G > success > Out")
}

func TestNiFiCron(t *testing.T) {
	checkGraphs(t, []graphCase{
		{cronTimer("1.28.1", "0 30 4 ? * 1,2-4"), `cron: "30 4 * * 0,1-3"`},
		{cronTimer("2.0.0", "0 30 4 ? * 1,2-4"), `cron: "30 4 * * 1,2-4"`},
		{cronTimer("", "0 30 4 ? * 2"), "!depend on NiFi's version"},
		{cronTimer("", "0 0 0 ? * 6#3 *"), `cron: "0 0 * * 5#3"`},
		{cronTimer("", "0/10 * * * * ?"), `cron: "every 10s"`},
		{cronTimer("", "0/7 * * * * ?"), "!whole minutes"},
		{cronTimer("", "* * 4 * * ?"), "!whole minutes"},
		{cronTimer("", "0 0 0 1 * ? 2030"), "!no year"},
		{cronTimer("", "0 0 0 15W * ?"), `!day "15W"`},
		{cronTimer("2.0.0", "0 0 0 13 * FRI"), "!either days of the month or weekdays"},
		{group(`R ExecuteProcess {"Command":"true"},"schedulingStrategy":"CRON_DRIVEN","schedulingPeriod":"0 0 0 * * ?"`, "R > success > Out"), "!CRON schedule"},
	})
}

func TestNiFiHTTP(t *testing.T) {
	invoke := func(properties string) string {
		return `InvokeHTTP {"HTTP URL":"https://api.test/",` + properties + `}`
	}
	poll := func(properties string) string { return afterTimer(invoke(properties), "S > Response > Out") }
	post := func(properties string, more ...string) string {
		return group(append(more, everyHour, readID, "S "+invoke(`"HTTP Method":"POST",`+properties), "G > success > Look", "Look > matched > S")...)
	}
	serve := func(status string, more ...string) string {
		return group(append(more, `H HandleHttpRequest {"Allow GET":"false"}`, `R HandleHttpResponse {"HTTP Status Code":"`+status+`"}`, "R > success > Out")...)
	}
	const login = `"Request Username":"u","Request Password":"hidden"`
	checkGraphs(t, []graphCase{
		{poll(login + `,"idle-timeout":"5 mins"`), `user: "u", password: "${secret:s-password}"}`},
		{poll(`"Accept":"text/csv","X-Key":"${key}","Y":"#{withheld}"`), `headers: {"Accept": "text/csv", "X-Key": "${secret:s-x-key}", "Y": "${secret:s-y}"}`},
		{poll(`"X-Key":null},"propertyDescriptors":{"X-Key":{"sensitive":true}`), `"${secret:s-x-key}"`},
		{poll(`"invokehttp-proxy-user":"hidden"`), "!this property has no counterpart"},
		{poll(`"oauth2-access-token-provider":"by-password"`), "!only with client credentials"},
		{post(`"oauth2-access-token-provider":"tokens"`), `client_secret: "${secret:tokens-client-secret}", scopes: ["a", "b"]`},
		{post(login, "S#2 "+invoke(login), "Look > matched > S#2", "S#2 > Response > Out"), "${secret:s-password-2}"},
		{post(`"Authorization":"Bearer ${id}"`), `header_columns: {"Authorization": "_header"}`},
		{post(`"Authorization":"${key}${id}"`), "!may be a credential"},
		{post(login, "S > Original > Out"), "{name: S, request:"},
		{group(`S GetHTTP {"URL":"https://api.test/","Filename":"a"},"schedulingPeriod":"1 min"`, "S > success > Out"), "only_changed: true}"},
		{afterTimer(`PostHTTP {"URL":"https://api.test/"}`), `http: {url: "https://api.test/", body: line`},
		{afterTimer(`PostHTTP {"URL":"https://api.test/","Send as FlowFile":"true"}`), "!Send as FlowFile"},
		{serve("200", "H > success > R"), `subpaths: true, methods: ["POST", "PUT", "DELETE"], allow_empty: true, format: text, status: 200, echo: true`},
		{serve("404", "H > success > R"), "!from 200 to 204"},
		{serve("200", readID, "H > success > Look", "Look > matched > R"), "!as soon as it is stored"},
	})
}

func TestNiFiDatabases(t *testing.T) {
	const (
		pool    = `"Database Connection Pooling Service":"db"`
		execute = `Q ExecuteSQLRecord {"Record Writer":"to-json",` + pool
		table   = pool + `,"Table Name":"t","Maximum-value Columns":"id"},"schedulingPeriod":"1 min"`
	)
	put := func(statement string, more ...string) string {
		return afterTimer(`PutDatabaseRecord {"Record Reader":"json","Table Name":"t","Update Keys":"a, b","Statement Type":"`+statement+`",`+pool+`}`, more...)
	}
	checkGraphs(t, []graphCase{
		{put("UPSERT"), `statement: upsert, match_key: ["a", "b"]`},
		{put("UPDATE", "G > success > S"), "!could lose their order"},
		{put("DELETE"), "!only INSERT, UPSERT"},
		{afterTimer(`UpdateAttribute {"t":"north"}`, execute+`,"SQL Query":"SELECT * FROM ${t}"}`, "S > success > Q", "Q > success > Out"), `query: "SELECT * FROM north", repeat: 1h`},
		{group("T GenerateTableFetch {"+table, execute+"}", "T > success > Q", "Q > success > Out"), `mysql: {table: "t", growing: "id", every: 1m}`},
		{group("T GenerateTableFetch {"+table, "T > success > Out"), "!no SQL text to pass on"},
		{group(`T QueryDatabaseTableRecord {"Record Writer":"to-json","Custom Query":"SELECT id FROM a","db-fetch-where-clause":"id > 1",`+table, "T > success > Out"),
			`query: "SELECT * FROM (SELECT id FROM a) AS t WHERE (id > 1)", growing: "id"`},
	})
	for parameters, want := range map[string]string{
		"useSSL=true&password=hidden":               "mode VERIFY_IDENTITY",
		"useSSL=true&verifyServerCertificate=false": "mode REQUIRED",
		"serverTimezone=Asia/Shanghai":              "!parameter serverTimezone",
	} {
		made, err := from.NiFi("a.json", []byte(`{"flowContents":{`+put("INSERT")+strings.Replace(portAndServers, "/shop", "/shop?"+parameters, 1)+`}}`))
		got := outcome(t, made, err)
		if err == nil {
			got += "mode " + made.Settings["connections.mysql.default.ssl-mode"]
		}
		expect(t, got, want)
	}
}

// These would import with another meaning, with a password, or with a copy of the content in each of its lines.
func TestNiFiHiddenEffects(t *testing.T) {
	checkGraphs(t, []graphCase{
		{group(`K ConsumeKafka {"topic":"a","bootstrap.servers":"k:1"}`, `U UpdateAttribute {"Delete Attributes Expression":"kafka.*"}`,
			"K > success > U", "U > success > Topic"), "!U may delete it"},
		{group(`M ConsumeMQTT {"Broker URI":"tcp://ann:hidden@m:1883","Topic Filter":"t"}`, "M > Message > Out"), "!it has a login"},
		{group(`U UpdateRecord {"record-reader":"json","record-writer":"to-json","/a":"${random()}"}`, "In > success > U", "U > success > Out"),
			"_value, to_json(_value)))"},
		{group(everyHour, readID, `R ReplaceText {"Replacement Strategy":"Always Replace","Evaluation Mode":"Entire text","Replacement Value":"${id}"}`, `S SplitText {"Line Split Count":"1"}`,
			"G > success > Look", "Look > matched > R", "R > success > S", "S > splits > Out"), `'', '$')"`},
	})
}
