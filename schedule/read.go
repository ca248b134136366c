package schedule

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/internal/duration"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/model/dagdef"
	"github.com/weirstream/weir/internal/yamlfile"
)

// Parse reads a DAG from YAML; file names it in faults, and open returns the text of a file
// that it names. The error is yamlfile.Faults.
func Parse(file string, text []byte, open func(name string) ([]byte, error)) (*DAG, error) {
	return ParseIn(Language{}, file, text, open)
}

// ParseIn is Parse for a DAG of a project, whose language is the default of the sql and expect tasks.
func ParseIn(project Language, file string, text []byte, open func(name string) ([]byte, error)) (*DAG, error) {
	r := &reader{Reader: yamlfile.Reader{File: file}, open: open, dag: &DAG{Files: map[string]string{}, Parameters: map[string]string{}}, tasks: map[string]*yaml.Node{}}
	r.language = project
	if root := r.Parse(text, "the file holds no DAG: it begins with dag: NAME"); root != nil {
		r.root(root)
	}
	return r.dag, r.Result()
}

// A reader reads one file.
type reader struct {
	yamlfile.Reader
	open     func(string) ([]byte, error)
	dag      *DAG
	defaults Task
	tasks    map[string]*yaml.Node
	scripts  []script

	language Language // of the tasks that name no dialect
}

// A script is the SQL of a task. The fourth word of the task's command is the name of its file.
type script struct {
	process    *Process
	task, text string
}

// parts reads a mapping whose keys are those of known.
func (r *reader) parts(n *yaml.Node, what string, known map[string]func(*yaml.Node)) {
	if n.Kind != yaml.MappingNode {
		r.At(n, "%s has settings: %s", what, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		return
	}
	seen := map[string]bool{}
	for key, value := range yamlfile.Pairs(n) {
		f := known[key.Value]
		switch {
		case f == nil:
			r.Unknown(key, "setting of "+what, slices.Sorted(maps.Keys(known)))
		case seen[key.Value]:
			r.At(key, "%s is given twice", key.Value)
		default:
			f(value)
		}
		seen[key.Value] = true
	}
}

func (r *reader) root(root *yaml.Node) {
	d := r.dag
	var tasks, schedule *yaml.Node
	var files []string
	r.parts(root, "a DAG", map[string]func(*yaml.Node){
		"dag":             r.text(&d.Name),
		"description":     r.text(&d.Description),
		"parameters":      func(n *yaml.Node) { r.texts(n, "parameters", d.Parameters) },
		"schedule":        func(n *yaml.Node) { schedule = n },
		"max_active_runs": r.whole(&d.MaxActive, 1),
		"dialect":         r.sqlDialect(&r.language.Dialect),
		"ansi":            func(n *yaml.Node) { r.language.ReadANSI(&r.Reader, n) },
		"time_zone":       func(n *yaml.Node) { r.language.ReadZone(&r.Reader, n) },
		"files":           r.list(&files),
		"defaults":        func(n *yaml.Node) { r.parts(n, "defaults", r.common(&r.defaults)) },
		"tasks":           func(n *yaml.Node) { tasks = n },
		"alerts":          r.alerts,
	})
	switch {
	case d.Name == "":
		r.At(root, "the DAG has no name: begin with dag: NAME")
	case tasks == nil || tasks.Kind != yaml.MappingNode || len(tasks.Content) == 0:
		r.At(root, "the DAG has no tasks: tasks: {NAME: {shell: ...}}")
	}
	if schedule != nil {
		r.schedule(schedule)
	}
	// A run's day must be the day of its SQL. Otherwise it would start before that day has ended.
	d.Schedule.Zone = cmp.Or(d.Schedule.Zone, r.language.Zone)
	for _, name := range files {
		if !r.along(root, name, true) {
			r.At(root, "%s is not a UTF-8 text file of at most %d MiB next to this one", name, mostFile>>20)
		}
	}
	for key, value := range yamlfile.Pairs(tasks) {
		r.tasks[key.Value] = value
		t := r.defaults
		t.Name = key.Value
		r.task(&t, key, value)
		d.Tasks = append(d.Tasks, t)
	}
	if len(r.All) > 0 {
		return
	}
	r.shipSQL()
	var of *TaskError
	if err := d.Check(); errors.As(err, &of) {
		at := r.tasks[of.Task]
		for key, value := range yamlfile.Pairs(at) {
			if key.Value == of.Part {
				at = value
			}
		}
		r.At(at, "%s", of.Text)
	} else if err != nil {
		r.At(root, "%s", err)
	}
}

func (r *reader) schedule(n *yaml.Node) {
	s := &r.dag.Schedule
	if n.Kind == yaml.ScalarNode {
		r.text(&s.When)(n)
		r.rule(n)
		return
	}
	after := &Wait{}
	known := r.news(after)
	known["topic"] = r.text(&after.Topic)
	maps.Copy(known, map[string]func(*yaml.Node){
		"cron":    r.text(&s.When),
		"every":   func(n *yaml.Node) { r.text(&s.When)(n); s.When = "every " + s.When },
		"zone":    r.text(&s.Zone),
		"start":   r.text(&s.Start),
		"end":     r.text(&s.End),
		"catchup": r.is(&s.Catchup),
		"overlap": func(n *yaml.Node) { r.choice(n, (*string)(&s.Overlap), string(Queue), string(Skip)) },
	})
	r.parts(n, "schedule", known)
	given := map[string]bool{}
	for key := range yamlfile.Pairs(n) {
		given[key.Value] = true
	}
	if given["cron"] && given["every"] {
		r.At(n, "a schedule has cron or every, not both")
	}
	if cmp.Or(after.File, after.Table, after.DAG, after.Topic) != "" {
		s.After = after
	}
	if s.When != "" && s.After != nil {
		r.At(n, "a schedule is based on time or on new data, not both: use two DAGs, or a wait task")
	} else if s.After != nil && (s.Start != "" || s.End != "" || s.Overlap == Skip) {
		r.At(n, "start, end and overlap: skip apply only to schedules with cron or every: remove them, and use weir dag pause")
	}
	r.rule(n)
}

// rule refuses a schedule that is never due.
func (r *reader) rule(n *yaml.Node) {
	if interval, ok := strings.CutPrefix(r.dag.Schedule.When, "every "); ok {
		r.dag.Schedule.When = "every " + duration.Portable(interval) // older job managers read the stored DAG too
	}
	times, err := r.dag.Schedule.Times()
	if err != nil {
		r.At(n, "%s", err)
	} else if times.EndsBeforeStart() {
		r.At(n, "the schedule ends before it starts")
	}
}

func (r *reader) alerts(n *yaml.Node) {
	a := &r.dag.Alerts
	r.parts(n, "alerts", map[string]func(*yaml.Node){
		"failure": r.list(&a.Failure),
		"late": func(n *yaml.Node) {
			r.parts(n, "late", map[string]func(*yaml.Node){"after": r.span(&a.LateBy), "to": r.list(&a.Late)})
			if a.LateBy == 0 {
				r.At(n, "a run is late after some time: late: {after: 3h}")
			}
		},
	})
	if a.LateBy > 0 && a.Late == nil {
		a.Late = a.Failure
	}
}

// common are settings that all tasks have.
func (r *reader) common(t *Task) map[string]func(*yaml.Node) {
	return map[string]func(*yaml.Node){
		"retries":         r.whole(&t.Retries, 0),
		"retry_delay":     r.span(&t.Delay),
		"retry_max_delay": r.span(&t.MaxDelay),
		"timeout":         r.span(&t.Timeout),
		"pool":            r.text(&t.Pool),
		"priority":        r.whole(&t.Priority, -1<<31),
		"depends_on_past": r.is(&t.Past),
	}
}

// kinds are the settings that say what a task does.
var kinds = []string{"shell", "sql", "job", "http", "expect", "wait"}

func (r *reader) task(t *Task, name, n *yaml.Node) {
	env, params := map[string]string{}, map[string]string{}
	var does []string
	var dialect string
	kind := func(name string, f func(*yaml.Node)) func(*yaml.Node) {
		return func(n *yaml.Node) {
			does = append(does, name)
			f(n)
		}
	}
	job := new(Job)
	known := r.common(t)
	maps.Copy(known, map[string]func(*yaml.Node){
		"after":       r.list(&t.After),
		"when":        func(n *yaml.Node) { r.text((*string)(&t.When))(n) },
		"map":         func(n *yaml.Node) { r.mapped(t, n) },
		"env":         func(n *yaml.Node) { r.texts(n, "env", env) },
		"parameters":  func(n *yaml.Node) { r.texts(n, "parameters", params) },
		"parallelism": r.parallelism(job),
		"dialect":     r.sqlDialect(&dialect),
		"fresh":       r.is(&job.Fresh),
		"endless":     r.is(&job.Endless),
		"shell": kind("shell", func(n *yaml.Node) {
			text := r.code(n, "$WEIR_RUN_DAY")
			for _, word := range strings.FieldsFunc(text, func(c rune) bool { return strings.ContainsRune(" \t\n;|&<>()'\"", c) }) {
				r.along(n, word, strings.Contains(text, "weir sql")) // scripts go with the DAG
			}
			t.Process = &Process{Command: []string{"/bin/sh", "-c", text}}
		}),
		"sql": kind("sql", func(n *yaml.Node) { t.Process = r.sql(t.Name, n) }),
		"job": kind("job", func(n *yaml.Node) {
			t.Job = job
			r.text(&job.Pack)(n)
		}),
		"http":   kind("http", func(n *yaml.Node) { t.Process = r.http(n, env) }),
		"expect": kind("expect", func(n *yaml.Node) { t.Process = r.expect(n) }),
		"wait": kind("wait", func(n *yaml.Node) {
			t.Wait = new(Wait)
			all := r.news(t.Wait)
			all["for"], all["until"] = r.span(&t.Wait.For), r.text(&t.Wait.Until)
			all["tasks"], all["earlier"] = r.list(&t.Wait.Tasks), r.span(&t.Wait.Earlier)
			r.parts(n, "wait", all)
			if t.Wait.DAG == "" && (len(t.Wait.Tasks) > 0 || t.Wait.Earlier != 0) {
				r.At(n, "tasks and earlier refer to another DAG: wait: {dag: NAME, tasks: [load]}")
			}
			if _, err := dagdef.ClockTime(t.Wait.Until); err != nil {
				r.At(n, "%s", err)
			}
			for key, value := range yamlfile.Pairs(n) {
				if key.Value == "file" || key.Value == "table" {
					r.references(value)
				}
			}
		}),
	})
	r.parts(n, "a task", known)
	r.applyLanguage(t, name, dialect)
	switch {
	case len(does) == 0:
		r.At(name, "task %s does nothing: give it one of the keys %s", t.Name, strings.Join(kinds, ", "))
	case len(does) > 1:
		r.At(name, "task %s has %s: make a task of each", t.Name, strings.Join(does, " and "))
	case t.Job == nil && (job.Parallelism != 0 || job.Autoscale != nil || job.Fresh || job.Endless):
		r.At(name, "parallelism, fresh and endless apply only to job tasks")
	case t.Process == nil && len(env) > 0:
		r.At(name, "task %s has no process of its own that env could apply to: remove env, or give a job parameters", t.Name)
	case t.Wait != nil && len(params) > 0:
		r.At(name, "parameters do not apply to wait tasks: declare them for the DAG")
	}
	switch {
	case t.Job != nil:
		t.Job.Parameters = params
	case t.Process != nil:
		for k, v := range params {
			env[ParamPrefix+k] = v
		}
		t.Process.Env = env
	}
}

// ParamPrefix begins the variables that `weir task sql` binds as parameters.
const ParamPrefix = "WEIR_PARAM_"

// mapped reads a list, or the name of a task whose result is one.
func (r *reader) mapped(t *Task, n *yaml.Node) {
	datesAsText(n)
	var v any
	if err := n.Decode(&v); err != nil {
		r.At(n, "%s", err)
		return
	}
	if name, ok := v.(string); ok && !slices.Contains(t.After, name) {
		t.After = append(t.After, name)
	} else if _, list := v.([]any); !ok && !list {
		r.At(n, "map wants a list, or the name of a task whose result is one")
		return
	}
	b, err := json.Marshal(v)
	if err != nil {
		r.At(n, "map wants a list that JSON can hold: %s", err)
	}
	t.Map = b
}

// datesAsText keeps dates as they are written: YAML would make 2026-01-31 a time at midnight.
func datesAsText(n *yaml.Node) {
	if n.Tag == "!!timestamp" {
		n.Tag = "!!str"
	}
	for _, inner := range n.Content {
		datesAsText(inner)
	}
}

// news are the things that a schedule and a task can wait for.
func (r *reader) news(w *Wait) map[string]func(*yaml.Node) {
	return map[string]func(*yaml.Node){"file": r.text(&w.File), "table": r.text(&w.Table), "dag": r.text(&w.DAG)}
}

// airflows are templates that people know from there.
var airflows = regexp.MustCompile(`\{\{ *(ds|ts|logical_date|execution_date|data_interval_\w+|params|var|ti|macros|dag_run)\b[^}]*\}\}`)

// code returns text for a shell or a database, into which nothing is put: values come as
// variables or parameters.
func (r *reader) code(n *yaml.Node, instead string) (text string) {
	r.text(&text)(n)
	if m := airflows.FindStringIndex(text); m != nil {
		r.Within(n, m[0], "Airflow templates are not expanded in YAML DAGs: use %s", instead)
	}
	if m := reference.FindStringSubmatchIndex(text); m != nil {
		name := text[m[2]:m[3]]
		if strings.HasPrefix(name, "run:") || strings.HasPrefix(name, "secret:") || r.dag.Parameters[name] != "" {
			r.Within(n, m[0], "values are not put into commands and SQL: use %s, or name one with env: or parameters:", instead)
		}
	}
	return text
}

// along lets a text file that lies beside this one go with the DAG, if there is one. forWeir says that weir
// sql would read it. Another program may expect SQL in a code page, and find it in the DAG's folder.
func (r *reader) along(at *yaml.Node, name string, forWeir bool) bool {
	if !filepath.IsLocal(name) || r.open == nil {
		return false
	}
	b, err := r.open(name)
	if err == nil && !utf8.Valid(b) && strings.EqualFold(filepath.Ext(name), ".sql") {
		b, err = charset.Decode(name, b)
		if err != nil && forWeir {
			r.At(at, "%s", err)
		}
	}
	if err != nil || len(b) > mostFile || !utf8.Valid(b) {
		return false
	}
	r.dag.Files[filepath.ToSlash(filepath.Clean(name))] = string(b)
	return true
}

// mostFile bounds a file that goes with a DAG: what is larger belongs into the lake.
const mostFile = 4 << 20

// sql reads the statements of a task, which are written inline or in a file.
func (r *reader) sql(task string, n *yaml.Node) *Process {
	name, text := task+".sql", r.code(n, ":day")
	if strings.HasSuffix(text, ".sql") && !strings.ContainsAny(text, " \n") {
		b, err := r.open(text)
		if err == nil {
			b, err = charset.Decode(text, b)
		}
		if err != nil {
			r.At(n, "%s", err)
		}
		name, text = path.Base(text), string(b)
	}
	p := &Process{Command: []string{"weir", "task", "sql", name}}
	r.scripts = append(r.scripts, script{p, task, text})
	return p
}

// shipSQL adds the statements of tasks to the DAG's files, under names that no other text has.
func (r *reader) shipSQL() {
	for _, s := range r.scripts {
		name := &s.process.Command[3]
		for old, taken := r.dag.Files[*name]; taken && old != s.text; old, taken = r.dag.Files[*name] {
			*name = s.task + "-" + *name
		}
		r.dag.Files[*name] = s.text
	}
}

// http is a request as the variables of `weir task http`.
func (r *reader) http(n *yaml.Node, env map[string]string) *Process {
	var url, method, body string
	headers := map[string]string{}
	r.parts(n, "http", map[string]func(*yaml.Node){
		"url": r.text(&url), "method": r.text(&method), "body": r.text(&body), "headers": func(n *yaml.Node) { r.texts(n, "headers", headers) },
	})
	if url == "" {
		r.At(n, "http needs url")
	}
	env["WEIR_HTTP_URL"], env["WEIR_HTTP_METHOD"], env["WEIR_HTTP_BODY"] = url, method, body
	for name, v := range headers {
		env["WEIR_HTTP_HEADER_"+name] = v
	}
	return &Process{Command: []string{"weir", "task", "http"}}
}

// expect is rules as the arguments of `weir task expect`.
func (r *reader) expect(n *yaml.Node) *Process {
	var table string
	var rules []string
	r.parts(n, "expect", map[string]func(*yaml.Node){"table": r.text(&table), "rules": r.list(&rules)})
	if table == "" || len(rules) == 0 {
		r.At(n, `expect needs table and rules, such as "count(*) > 0"`)
	}
	return &Process{Command: append([]string{"weir", "task", "expect", table}, rules...)}
}

// What follows reads values of one kind.

func (r *reader) text(to *string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if n.Kind != yaml.ScalarNode || n.Tag == "!!null" {
			r.At(n, "a string is expected here")
			return
		}
		*to = n.Value
	}
}

func (r *reader) texts(n *yaml.Node, what string, to map[string]string) {
	if n.Kind != yaml.MappingNode {
		r.At(n, "%s are names with a value each: {day: monday}", what)
	}
	for key, value := range yamlfile.Pairs(n) {
		var text string
		r.text(&text)(value)
		if _, twice := to[key.Value]; twice {
			r.At(key, "%s is given twice", key.Value)
		}
		to[key.Value] = text
		r.references(value)
	}
}

// references refuses each ${name} in a value that a run could not fill in.
func (r *reader) references(value *yaml.Node) {
	text := value.Value
	for _, m := range reference.FindAllStringSubmatchIndex(text, -1) {
		name := text[m[2]:m[3]]
		kind, _, more := strings.Cut(name, ":")
		_, known := r.dag.Parameters[name]
		if more && (kind == "secret" || kind == "env") && m[0] == 0 && m[1] == len(text) || slices.Contains(runValues, name) || known {
			continue
		}
		r.Within(value, m[0], "${%s} is not understood: there are ${%s}, ${secret:NAME} as a whole value, and the DAG's parameters", name, strings.Join(runValues, "}, ${"))
	}
}

func (r *reader) list(to *[]string) func(*yaml.Node) {
	return func(n *yaml.Node) {
		all := []*yaml.Node{n}
		if n.Kind == yaml.SequenceNode {
			all = n.Content
		}
		for _, x := range all {
			var text string
			r.text(&text)(x)
			if !slices.Contains(*to, text) {
				*to = append(*to, text)
			}
		}
	}
}

func (r *reader) whole(to *int, least int) func(*yaml.Node) {
	return func(n *yaml.Node) {
		v, err := strconv.Atoi(n.Value)
		if err != nil || v < least {
			r.At(n, "%q is no whole number of %d or more", n.Value, least)
		}
		*to = v
	}
}

func (r *reader) is(to *bool) func(*yaml.Node) {
	return func(n *yaml.Node) {
		var err error
		if *to, err = strconv.ParseBool(n.Value); err != nil {
			r.At(n, "%q: want true or false", n.Value)
		}
	}
}

func (r *reader) choice(n *yaml.Node, to *string, of ...string) {
	if r.text(to)(n); !slices.Contains(of, *to) {
		r.At(n, "%q: want %s", *to, strings.Join(of, " or "))
	}
}

func (r *reader) span(to *time.Duration) func(*yaml.Node) {
	return func(n *yaml.Node) {
		d, err := Span(n.Value)
		if err != nil {
			r.At(n, "%s", err)
		}
		*to = d
	}
}

// Span reads a positive duration of at most ten years.
func Span(text string) (time.Duration, error) {
	d, err := duration.Parse(text)
	if err != nil || d <= 0 || d > 10*366*24*time.Hour {
		return 0, fmt.Errorf("%q is not a duration: write 90s, 15m, 2h or 1d", text)
	}
	return d, nil
}

func (r *reader) parallelism(j *Job) func(*yaml.Node) {
	return func(n *yaml.Node) {
		if _, err := strconv.Atoi(n.Value); err == nil {
			r.whole(&j.Parallelism, 1)(n)
			return
		}
		auto, err := model.ParseAutoscale(n.Value)
		if err != nil {
			r.At(n, "%q is not a parallelism: %v", n.Value, err)
		}
		j.Autoscale = auto
	}
}
