package python

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/schedule"
)

// scriptVariable has what a PySpark script in a task takes from its project, as the query of a URL.
const (
	scriptVariable  = "WEIR_PYSPARK"
	requirementsKey = "requirements"
)

// AttachToScripts gives the project's settings and requirements to the tasks of a DAG that may run PySpark scripts.
func (l *Library) AttachToScripts(d *schedule.DAG) {
	if l == nil {
		return
	}
	for _, p := range ScriptTasks(d) {
		setVariable(p, scriptVariable, l.forScripts())
	}
}

// ScriptTasks returns the processes of a DAG that may run PySpark scripts.
func ScriptTasks(d *schedule.DAG) (found []*schedule.Process) {
	submits := func(text string) bool {
		return strings.Contains(text, "SparkSubmitOperator") ||
			strings.Contains(text, "weir run") && strings.Contains(text, ".py")
	}
	all := false // the stand-in does not name the operator of a task
	for name, text := range d.Files {
		all = all || d.Airflow && !strings.HasPrefix(name, "airflow/") && submits(text)
	}
	for _, t := range d.Tasks {
		if t.Process != nil && (all || submits(t.Operator) || slices.ContainsFunc(t.Process.Command, submits)) {
			found = append(found, t.Process)
		}
	}
	return found
}

func (l *Library) forScripts() string {
	values := url.Values{dialect.ZoneKey: {l.language.ZoneName()}, requirementsKey: {l.functions.Requirements}}
	for key, value := range l.language.Values() {
		values.Set(key, value)
	}
	return values.Encode()
}

// ForScript returns the settings and requirements of a PySpark script, from where ForSession takes functions.
func ForScript(file string) (conf map[string]string, requirements string, err error) {
	text := os.Getenv(scriptVariable)
	if os.Getenv("WEIR_TASK") == "" {
		l, err := Find(filepath.Dir(file))
		if l == nil && err == nil {
			l, err = Find(".")
		}
		if err != nil {
			return nil, "", err
		}
		if l != nil {
			text = l.forScripts()
		}
	}
	values, err := url.ParseQuery(text)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", scriptVariable, err)
	}
	conf = map[string]string{}
	for key := range values {
		conf[key] = values.Get(key)
	}
	delete(conf, requirementsKey)
	return conf, values.Get(requirementsKey), nil
}
