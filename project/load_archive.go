package project

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/kafka/archive"
	"github.com/weirstream/weir/project/config"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// This file adds the jobs that write the archives of a project's topics, one for each Kafka connection. Sources find an
// archive by themselves, so no other job depends on these, and none changes when an archive is turned on.

// devArchiveInterval replaces the source's commit interval in weir dev, whose lake is a folder.
const devArchiveInterval = time.Second

// addArchives adds those jobs, and a note about the inputs that have no archive.
func (l *loader) addArchives() {
	read := map[api.Dataset]bool{}
	for _, j := range l.jobs {
		for _, d := range inputsOf(j.Outputs) {
			read[d] = true
		}
	}
	settings, forgets := map[api.Dataset]*config.Archive{}, map[api.Dataset]bool{}
	for d := range read {
		if d.Kind == api.TopicDataset {
			settings[d], forgets[d] = l.Config.Archive, true
		}
	}
	for i, t := range l.Config.Topics {
		d, options := l.Topics[i].Dataset, l.Topics[i].Config
		settings[d] = cmp.Or(l.Environment.Topics[t.Name.Value].Archive, t.Archive, l.Config.Archive)
		forgets[d] = options["retention.ms"] != "-1" || cmp.Or(options["retention.bytes"], "-1") != "-1" ||
			strings.Contains(options["cleanup.policy"], "compact")
	}
	byConnection := map[string][]api.Dataset{}
	var without []string
	for _, d := range slices.SortedFunc(maps.Keys(settings), api.Dataset.Compare) {
		if a := settings[d]; a != nil && a.On {
			byConnection[d.Connection] = append(byConnection[d.Connection], d)
		} else if read[d] && forgets[d] {
			without = append(without, d.String())
		}
	}
	for _, connection := range slices.Sorted(maps.Keys(byConnection)) {
		l.addArchiveJob(connection, byConnection[connection], settings)
	}
	const cost = "Once records are deleted there, a changed query applies only to new records, " +
		"and a rebuild loses their rows"
	if without != nil {
		l.Unarchived = append(l.Unarchived, fmt.Sprintf("no archive is kept of %s. %s: add archive: true to %s",
			strings.Join(without, ", "), cost, config.FileName))
	}
	for _, d := range slices.SortedFunc(maps.Keys(read), api.Dataset.Compare) {
		if d.Kind == lineage.PatternDataset {
			l.Unarchived = append(l.Unarchived, fmt.Sprintf(
				"no archive is kept of the topics of %s that %s does not declare. %s", d, config.FileName, cost))
		}
	}
}

// addArchiveJob adds the flow that archives some topics of a connection. It has no outputs, and so is not in the
// lineage.
func (l *loader) addArchiveJob(connection string, topics []api.Dataset, settings map[api.Dataset]*config.Archive) {
	name := strings.TrimSuffix(l.Config.Name+"-archive-"+connection, "-")
	lists := map[string][]string{}
	for _, d := range topics {
		lists["topic"] = append(lists["topic"], d.Name)
		if retention := settings[d].Retention; retention > 0 {
			lists["retention"] = append(lists["retention"], fmt.Sprintf("%s=%v", d.Name, retention))
		}
	}
	connection = cmp.Or(connection, "default")
	options := map[string]any{"connection": connection}
	for key, list := range lists {
		options[key] = list
	}
	interval := cmp.Or(l.Environment.Jobs[name].CheckpointInterval, l.Config.Jobs[name].CheckpointInterval)
	if l.Environment.Name == config.Dev {
		interval = cmp.Or(interval, devArchiveInterval)
	}
	if interval > 0 {
		options["commit_interval"] = interval.String()
	}
	text, _ := json.Marshal(options) // of texts
	j := &Job{source: source{File: config.FileName, Path: l.Config.Path(config.FileName)}, Name: name}
	j.text = fmt.Appendf(nil, "flow: %s\nsource:\n  %s: %s\nsink:\n  blackhole: {}\n", name, archive.Kind, text)
	j.archives = connection
	var err error
	j.Definition, err = jobfile.Compile(l.ctx, l.connectors, j.Path, j.text, jobfile.Options{})
	if err != nil {
		l.report(l.Config.Fault(config.Position{}, "the job %s, which writes the archives, is not valid: %v", name, err))
		return
	}
	l.jobs, l.Jobs = append(l.jobs, j), append([]*Job{j}, l.Jobs...)
}
