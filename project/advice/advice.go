package advice

import (
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
)

// A Context says which project and which of its jobs a message is about.
type Context struct {
	Environment string
	Job, File   string   // empty unless it is about one job
	Tables      []string // whose rebuild starts that job from scratch; nil if weir rebuild cannot do that
}

// For returns the context of a job that runs in a project, or that of the project if it has no such job.
func For(p *api.Project, job string) Context {
	c := Context{Environment: p.Environment}
	i := slices.IndexFunc(p.Resources, func(r api.Resource) bool { return r.Kind == api.JobResource && r.Name == job })
	if i < 0 {
		return c
	}
	c.Job, c.File = job, p.Resources[i].File
	readOnce := func(in api.Input) bool {
		return in.Dataset.Kind != api.TableDataset && in.Dataset.Kind != api.TopicDataset
	}
	var tables []string
	for _, o := range p.Resources[i].Outputs {
		switch {
		case o.Mode == api.WriteDeadLetters:
		case o.Dataset.Kind != api.TableDataset || slices.ContainsFunc(o.Inputs, readOnce):
			return c
		default:
			tables = append(tables, ShellWord(o.Dataset.String()))
		}
	}
	c.Tables = tables
	return c
}

var (
	// complete matches the advice that is right as it is, such as a weir run with its file.
	complete = regexp.MustCompile(`weir dev --fresh|weir run (?:--env \S+ )?(?:'.*?'|[^\s-]\S*)(?: -n)? --[a-z-]+`)
	// single matches the advice for a job outside a project. An earlier alternative wins.
	single = regexp.MustCompile(complete.String() + `|that job with --fresh|(?:weir run )?--fresh\b|` +
		`weir run(?: -n)? --[a-z-]+|--allow-lost-output to weir run|--allow-non-restored-state|` +
		`weir upgrade, rescale and apply|weir (?:upgrade(?: --forget \w+)?|run(?: FOLDER)?|dag submit)\b`)
	// command matches the commands that would use the project's weir dev if they named no environment.
	command = regexp.MustCompile(`\bweir (?:apply|rebuild|status|run|cancel|stop|rescale|checkpoint|savepoint|info|why|` +
		`log|list|history|recover|sql|verify|nodes(?: drain| remove)?|errors (?:list|show|skip|replay|done)|` +
		`dag (?:runs?|logs|backfill|clear|resume|remove))\b( --env )?`)
	plainWord = regexp.MustCompile(`^[\w./@-]+$`)
)

// Adapt returns a message in which each advised command works in the project's folder. Outside a project, where the
// Context has no environment, it changes nothing.
func (c Context) Adapt(message string) string {
	if c.Environment == "" {
		return message
	}
	if c.Job != "" {
		message = single.ReplaceAllStringFunc(message, c.instead)
	}
	return command.ReplaceAllStringFunc(message, func(words string) string {
		if c.Environment == api.DevEnvironment || strings.HasSuffix(words, " --env ") {
			return words
		}
		return words + " --env " + c.Environment
	})
}

func (c Context) instead(words string) string {
	run := "weir run " + ShellWord(c.File)
	if complete.MatchString(words) || words == "weir run --env" {
		return words
	}
	switch words {
	case "that job with --fresh":
		return "weir apply to start that job again"
	case "--fresh", "weir run --fresh":
		if c.Tables != nil { // which writes no row twice, and takes the readers along
			return "weir rebuild " + strings.Join(c.Tables, " ")
		}
		return "weir cancel " + ShellWord(c.Job) + ", and then " + run + " --fresh, which drops its state"
	case "--allow-non-restored-state":
		return "weir apply --yes"
	case "--allow-lost-output to weir run":
		return "--allow-lost-output to " + run
	case "weir upgrade, rescale and apply":
		return "weir rescale and weir apply"
	}
	if flags, ok := strings.CutPrefix(words, "weir run -"); ok { // weir apply has no such flag
		return run + " -" + flags
	}
	return "weir apply"
}

// Restore returns the commands that bring the job back to a checkpoint, and then its readers. If views were renamed,
// an apply first gives them the names that they have in the checkpoint.
func (c Context) Restore(checkpoint string, renamed bool) string {
	commands := "weir stop " + ShellWord(c.Job) + " && weir run " + ShellWord(c.File) + " --restore " +
		ShellWord(checkpoint) + " && weir apply"
	if renamed {
		commands = "weir apply && " + commands
	}
	return c.Adapt(commands)
}

// ShellWord quotes a text for a POSIX shell, unless that reads it literally.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// AdaptError is Adapt for an error, which may be nil.
func (c Context) AdaptError(err error) error {
	if err == nil {
		return nil
	}
	return adapted{err, c.Adapt(err.Error())}
}

type adapted struct {
	cause error
	text  string
}

func (a adapted) Error() string { return a.text }
func (a adapted) Unwrap() error { return a.cause }
