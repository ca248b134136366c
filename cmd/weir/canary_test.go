package main

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/sftp/sftptest"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/test/rig"
)

// canaryOptions are the options that a connector needs besides its secret, by connector, side and option. The most
// specific entry wins. A new secret option needs no entry, unless it depends on another option.
var canaryOptions = map[string]string{
	"kafka":       "topic=in",
	"kafka sink":  "topic=out",
	"flume_kafka": "topic=in",
	"files":       "path=sftp://ann@<SFTP>/<DIR>/remote host_key=<HOSTKEY>",
	"http":        "url=http://<WEB>/refuse",
	"http source": "url=http://<WEB>/pages items=$.items[*] pages.next=$.next",
	"opensearch":  "url=http://<WEB>/refuse index=out",
	"webhook":     "address=127.0.0.1:0 path=/<JOB>",
	"exec":        "command=<DIR>/print-key",
	"redis":       "url=redis://<WEB> stream=in",
	"postgres":    "url=postgres://<WEB>/shop user=ann table=t",
	"mysql":       "url=mysql://<WEB>/shop user=ann table=t",
	"mqtt source": "url=mqtt://<WEB> topics=in",
	"mqtt sink":   "url=mqtt://<WEB> topic=out",

	"flume_kafka sink":     "topic=out body=s",
	"postgres source":      "growing=n",
	"mysql source":         "growing=n",
	"http password":        "user=ann",
	"opensearch password":  "user=ann",
	"oauth2.client_secret": "oauth2.token_url=http://<WEB>/refuse oauth2.client_id=weir",
}

// A canarySite is an option that can hold a credential.
type canarySite struct {
	connector, side, option string
	form                    string // of its value, with <KEY> for the credential; empty: only that
	with                    string // further options
	sqlOnly                 bool
}

// canarySites returns the secret options of all Specs, and Flink's aliases for them.
func canarySites() (all []canarySite) {
	var add func(connector, side, prefix string, options []spec.Option)
	add = func(connector, side, prefix string, options []spec.Option) {
		for _, o := range options {
			add(connector, side, o.Name+".", o.Options)
			site := canarySite{connector: connector, side: side, option: prefix + o.Name}
			if o.Type.IsMap() && o.Stored == "" {
				site.option += ".sasl.password"
			} else if o.Type.IsMap() {
				site.option += ".API_KEY"
			} else if o.Name == "key" { // other text would be the name of a file
				site.form = "-----BEGIN PRIVATE KEY----- <KEY>"
			}
			if o.Secret {
				all = append(all, site)
			}
		}
	}
	for _, s := range builtin.Connectors().Sources() {
		add(s.Name, "source", "", s.Offered())
	}
	for _, s := range builtin.Connectors().Sinks() {
		add(s.Name, "sink", "", s.Offered())
	}
	const avro, login = "format=avro-confluent ", "http://ann:<KEY>@<WEB>"
	for _, s := range []canarySite{
		{option: "properties.schema.registry.url", form: login, with: avro},
		{option: "avro-confluent.url", form: login, with: avro},
		{option: "avro-confluent.schema-registry.url", form: login, with: avro},
		{option: "properties.basic.auth.user.info", form: "ann:<KEY>", with: avro + "avro-confluent.url=http://<WEB>"},
		{option: "avro-confluent.basic-auth.user-info", form: "ann:<KEY>", with: avro + "avro-confluent.url=http://<WEB>"},
		{option: "properties.sasl.jaas.config", form: `PlainLoginModule required username="ann" password="<KEY>";`},
		{option: "properties.sasl.oauthbearer.client.secret"},
		{option: "properties.bearer.auth.token", with: avro + "avro-confluent.url=http://<WEB>"},
		{option: "avro-confluent.bearer-auth.token", with: avro + "avro-confluent.url=http://<WEB>"},
	} {
		s.connector, s.side, s.sqlOnly = "kafka", "source", true
		all = append(all, s)
	}
	return all
}

var canarySpellings = []string{
	"${secret:NAME}", "secret:NAME", "${env:NAME}", "env:NAME", "${secret:NAME?}", "inside", "parameter", "setting", "literal",
	"parameter with a literal",
}

// A canaryRig is a cluster whose jobs talk to servers that repeat the credentials that they get.
type canaryRig struct {
	*cliRig
	secrets string
	places  *strings.Replacer

	cases map[string]string // by their canaries
	leaks []string
}

func repeatCredentials(w http.ResponseWriter, r *http.Request) {
	_, password, _ := r.BasicAuth()
	heard := fmt.Sprint(password, " ", r.Header["Authorization"], r.Header.Values("API_KEY"), r.URL.RawQuery, r.PostFormValue("client_secret"))
	switch {
	case r.URL.Path == "/pages":
		fmt.Fprintf(w, `{"items": [{"n": 1}, {"n": "bad"}], "next": %q}`, "/last?"+r.URL.RawQuery)
	case strings.HasPrefix(r.URL.Path, "/schemas"):
		w.WriteHeader(http.StatusNotFound)
		fmt.Fprintf(w, `{"error_code": 40403, "message": %q}`, heard)
	default:
		http.Error(w, heard, http.StatusBadRequest)
	}
}

func newCanaryRig(t *testing.T) *canaryRig {
	r := &canaryRig{cliRig: newRig(t, node.Options{Slots: 64, CheckpointInterval: 400 * time.Millisecond}),
		secrets: t.TempDir(), cases: map[string]string{}}
	web := httptest.NewUnstartedServer(http.HandlerFunc(repeatCredentials))
	web.Config.ReadHeaderTimeout = time.Second // it also stands for servers that refuse other protocols
	web.Start()
	t.Cleanup(web.Close)
	sftp := sftptest.Start(t, 1)
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "in", "out"))
	rig.Check(t, err)
	t.Cleanup(broker.Close)
	producer, err := kgo.NewClient(kgo.SeedBrokers(broker.ListenAddrs()...))
	rig.Check(t, err)
	defer producer.Close()
	rig.Check(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "in", Value: []byte{0, 0, 0, 0, 9, 2}}).FirstErr())
	rig.Check(t, os.WriteFile(filepath.Join(r.dir, "print-key"), []byte("#!/bin/sh\necho $API_KEY >&2\nexit 1\n"), 0o700))
	r.places = strings.NewReplacer("<WEB>", web.Listener.Addr().String(), "<SFTP>", sftp.Address, "<HOSTKEY>", sftp.HostKey,
		"<DIR>", r.dir, "<BROKER>", broker.ListenAddrs()[0])

	r.startLogging(r.secrets)
	return r
}

// submitCanary submits a job with a new canary in one option.
func (r *canaryRig) submitCanary(s canarySite, spelling string, asFlow bool) {
	name := fmt.Sprintf("c%04d", len(r.cases))
	canary := "canary-" + name
	r.cases[canary] = fmt.Sprintf("%s %s %s (flow: %v) as %s", s.connector, s.side, s.option, asFlow, spelling)
	options := map[string]string{}
	for _, key := range []string{s.connector, s.connector + " " + s.side, s.option, s.connector + " " + s.option} {
		for pair := range strings.FieldsSeq(canaryOptions[key] + " " + s.with) {
			option, value, _ := strings.Cut(pair, "=")
			options[option] = strings.ReplaceAll(r.places.Replace(value), "<JOB>", name)
		}
	}
	const connection = "connections.kafka.default."
	request := node.RunRequest{KeyGroups: 2, Settings: map[string]string{connection + "bootstrap.servers": r.places.Replace("<BROKER>")}}
	request.Options.MaxRestarts = -1
	form := r.places.Replace(cmp.Or(s.form, "key-<KEY>"))
	value := strings.ReplaceAll(form, "<KEY>", canary)
	switch property, isProperty := strings.CutPrefix(s.option, "properties."); {
	case spelling == "inside":
		options[s.option], value = strings.ReplaceAll(form, "<KEY>", "${secret:"+name+"}"), canary
	case spelling == "setting" && isProperty:
		request.Settings[connection+property] = "secret:" + name
	case spelling == "setting": // it has no connection, so this is the other form of a parameter
		options[s.option], request.Params = "${key}", map[string]string{"key": "secret:" + name}
	case spelling == "parameter":
		options[s.option], request.Params = "${key}", map[string]string{"key": "${secret:" + name + "}"}
	case spelling == "parameter with a literal":
		options[s.option], request.Params = "${key}", map[string]string{"key": value}
	case spelling == "literal":
		options[s.option] = value
	default:
		options[s.option] = strings.ReplaceAll(spelling, "NAME", name)
	}
	r.must(os.WriteFile(filepath.Join(r.secrets, name), []byte(value), 0o600))
	r.Setenv(name, value)

	dead := filepath.Join(r.dir, "dead", name)
	file, text := name+".sql", canarySQL(s, name, dead, options)
	if asFlow {
		file, text = name+".yaml", canaryFlow(s, name, dead, options)
	}
	request.Pack = filepath.Join(r.secrets, name+".pack")
	job, err := jobfile.Compile(r.Context(), builtin.Connectors(), file, []byte(text), jobfile.Options{Params: request.Params})
	if err == nil {
		r.must(jobfile.Pack(job, request.Pack, ""))
		_, err = r.Cluster.Run(r.Context(), request)
	}
	if err != nil {
		r.Errorf("%s does not start, and may need an entry in canaryOptions: %v", r.cases[canary], err)
	}
	r.search("the answer to its submission", fmt.Append(nil, err), false)
}

func canarySQL(s canarySite, name, dead string, options map[string]string) string {
	text := fmt.Sprintf("SET 'errors' = 'files'; SET 'errors.path' = '%s';\n", dead)
	text += fmt.Sprintf("CREATE TABLE t (n BIGINT, s STRING) WITH ('connector' = '%s'", s.connector)
	for _, option := range slices.Sorted(maps.Keys(options)) {
		text += fmt.Sprintf(", '%s' = '%s'", option, options[option])
	}
	if s.side == "source" {
		return text + fmt.Sprintf("); CREATE MATERIALIZED VIEW gold.%s COMMENT '${secret:%[1]s}' AS SELECT sum(n) AS n FROM t", name)
	}
	return text + "); CREATE TABLE g (n BIGINT, s STRING) WITH ('connector' = 'datagen', 'number-of-rows' = '1'); INSERT INTO t SELECT * FROM g"
}

func canaryFlow(s canarySite, name, dead string, options map[string]string) string {
	tree := map[string]any{}
	for option, value := range options {
		block, inner, nested := strings.Cut(option, ".")
		if !nested {
			tree[option] = value
		} else if entries, ok := tree[block].(map[string]string); ok {
			entries[inner] = value
		} else {
			tree[block] = map[string]string{inner: value}
		}
	}
	own, _ := json.Marshal(map[string]any{s.connector: tree}) // it has only strings
	other := fmt.Sprintf("sink: {files: %s-rows}", dead)
	if s.side == "sink" {
		other = "source: {datagen: {number_of_rows: 1, fields: {n: long, s: string}}}\nsteps: [{select: {n: n, s: s}}]"
	}
	return fmt.Sprintf("flow: %s\nparameters: {key: none}\n%s: %s\n%s\nerrors: {retry: {times: 1, within: 1s}, then: {files: %s}}\n",
		name, s.side, own, other, dead)
}

var (
	canaryWord = regexp.MustCompile(`canary-c\d{4}`)
	base64Word = regexp.MustCompile(`[A-Za-z0-9+/]{16,}`)
)

// search notes the canaries in a text. Only the files that store a job's own text may have a literal.
func (r *canaryRig) search(place string, text []byte, hasJobText bool) {
	for _, word := range base64Word.FindAll(text, -1) { // positions and basic logins
		decoded, _ := base64.RawStdEncoding.AppendDecode(nil, word) // what precedes an error counts
		text = append(text, decoded...)
	}
	for _, canary := range canaryWord.FindAll(text, -1) {
		if c := r.cases[string(canary)]; !hasJobText || !strings.HasSuffix(c, "literal") {
			r.leaks = append(r.leaks, c+": "+place)
		}
	}
}

// findLeaks waits until each job has met its server, and returns where canaries are served, logged or stored.
func (r *canaryRig) findLeaks() []string {
	for _, job := range r.Jobs.Jobs() {
		r.eventually("an end, a warning or checkpoints of "+r.cases["canary-"+string(job.Pipeline)], func() bool {
			all := r.Jobs.Jobs()
			j := all[slices.IndexFunc(all, func(j jobmanager.Info) bool { return j.ID == job.ID })]
			idle := len(j.Epochs) > 0 && j.IdleAsOf.Sub(time.UnixMicro(j.Epochs[0].At)) >= 3*j.Options.Checkpoint.Interval
			return j.Phase.Terminal() || j.Trouble != "" || len(j.Epochs) >= 4 || idle ||
				strings.Contains(ask(r.api, "GET", "/jobs/"+string(j.ID)+"/log", "").Body.String(), "WARN")
		})
	}
	var doc struct{ Paths map[string]struct{ Get any } }
	r.must(json.Unmarshal(ask(r.api, "GET", "/openapi.json", "").Body.Bytes(), &doc))
	asked := map[string]bool{}
	for _, j := range r.Jobs.Jobs() {
		r.Logf("%s: %s %.300s%.300s", r.cases["canary-"+string(j.Pipeline)], j.Phase, j.Reason, j.Trouble)
		r.search("the job's failure", []byte(j.Reason+j.Trouble), false)
		r.search("the job's source", ask(r.api, "POST", "/jobs/"+string(j.ID)+"/source", "").Body.Bytes(), false)
		fill := strings.NewReplacer("/jobs/{id}", "/jobs/"+string(j.ID), "{pipeline}", string(j.Pipeline),
			"{database}", "gold", "{table}", string(j.Pipeline))
		for pattern, operations := range doc.Paths {
			if path := fill.Replace(pattern); operations.Get != nil && !asked[path] && !strings.Contains(path, "{") {
				asked[path] = true
				r.search("GET "+pattern, ask(r.api, "GET", path, "").Body.Bytes(), false)
			}
		}
	}
	r.stop()
	r.must(filepath.WalkDir(r.dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		path = strings.TrimPrefix(path, r.dir+"/")
		public := strings.HasPrefix(path, "lake/") || strings.HasPrefix(path, "dead/") || strings.HasSuffix(path, ".log")
		r.search(path, text, !public)
		return err
	}))
	slices.Sort(r.leaks)
	return slices.Compact(r.leaks)
}

// A quick sample of TestCanariesInEverySpelling.
func TestCanaries(t *testing.T) {
	r := newCanaryRig(t)
	for i, site := range canarySites() {
		if i%8 == 3 {
			r.submitCanary(site, canarySpellings[i%len(canarySpellings)], false)
		}
	}
	for _, leak := range r.findLeaks() {
		t.Error(leak)
	}
}

// No credential is stored, logged or served, whatever its option and its spelling.
func TestCanariesInEverySpelling(t *testing.T) {
	testenv.Part(t, "faults")
	for i, spelling := range canarySpellings {
		for _, asFlow := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d flow %v", i, asFlow), func(t *testing.T) {
				r := newCanaryRig(t)
				for _, site := range canarySites() {
					r.submitCanary(site, spelling, asFlow && !site.sqlOnly)
				}
				for _, leak := range r.findLeaks() {
					t.Error(leak)
				}
			})
		}
	}
}

// The negative control: without the guard, canaries are found in each kind of place.
func TestCanariesAreFoundWithoutTheGuard(t *testing.T) {
	defer failpoint.SwitchOff(failpoint.Secrets)()
	r := newCanaryRig(t)
	r.submitCanary(canarySite{connector: "kafka", side: "source", option: "properties.sasl.password"}, "${secret:NAME}", false)
	r.submitCanary(canarySite{connector: "http", side: "source", option: "bearer"}, "secret:NAME", false)
	r.submitCanary(canarySite{connector: "http", side: "sink", option: "bearer"}, "env:NAME", false)
	testenv.Eventually(t, "the end of the HTTP jobs", func() bool {
		return !slices.ContainsFunc(r.Jobs.Jobs(), func(j jobmanager.Info) bool {
			return j.Pipeline != "c0000" && !j.Phase.Terminal()
		})
	})
	leaks := strings.Join(r.findLeaks(), "\n") + "\n"
	for _, place := range []string{"/_delta_log/", ": dead/", ": GET /jobs/{id}\n", ".log\n"} {
		if !strings.Contains(leaks, place) {
			t.Errorf("no canary was found in %q, only in\n%s", place, leaks)
		}
	}
}
