package connect

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/frames"
	"github.com/weirstream/weir/sql/connect/wire"
	"github.com/weirstream/weir/sql/internal/sparksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
	"github.com/weirstream/weir/sql/streaming"
)

// sinkFormat returns the format of a stream's sink, or foreachBatchSink.
func (r *request) sinkFormat(m *wire.WriteStream) string {
	switch {
	case m.ForeachBatch != nil:
		return foreachBatchSink
	case m.TableName != "" && m.Format == "":
		return "delta"
	}
	return r.sourceFormat(m.Format)
}

// writeSink adds the statements that write the view result.
func (p *streamPlanner) writeSink(m *wire.WriteStream) (err error) {
	format, o, mode := p.sinkFormat(m), newIOOptions(m.Options), p.job.mode
	o.discard("checkpointLocation queryName")
	path, files := cmp.Or(m.Path, o.take("path")), slices.Contains(streamFileFormats, format)
	switch {
	case m.ForeachBatch != nil: // Spark ignores the format and the options then, as do console and memory.
		p.stage("ForeachBatchSink")
		return nil
	case m.TableName != "" && format != "delta":
		return wire.Unsupported("toTable with the format "+format, "use delta, or write to a path")
	case format == "console", format == "memory":
		p.stage(format)
		return nil
	case files && mode != "append", format == "delta" && mode == "update":
		return wire.Analysisf("STREAMING_OUTPUT_MODE.UNSUPPORTED_DATASOURCE",
			"the format %s does not support the output mode %s: use append, or foreachBatch", format, mode)
	case format == "delta":
		err = p.writeDeltaSink(m, path, o)
	case m.ClusteringColumnNames != nil:
		return wire.Unsupported("clusterBy for the format "+format, "remove it")
	case files:
		err = p.writeFileSink(format, path, m.PartitioningColumnNames, o)
	case format == "kafka" && mode == "complete":
		return wire.Unsupported("the output mode complete for Kafka", "use update, which writes the rows that changed")
	case format == "kafka":
		err = p.writeKafkaSink(o)
	case format == "noop":
		p.job.sink = format
		p.writeTable(jobOptions{"connector": "blackhole"}, []string{"*"})
	default:
		return wire.Unsupported("a stream into "+format, "use foreachBatch, or "+wire.UseSpark)
	}
	return cmp.Or(err, o.refuseRest("a stream into "+format))
}

func (p *streamPlanner) writeTable(options jobOptions, items []string) {
	p.writef("CREATE TABLE sink WITH (%s) AS SELECT %s FROM result", options, strings.Join(items, ", "))
}

// namedColumns returns the items that give the columns of result the names of the DataFrame.
func (j *streamJob) namedColumns() (items []string) {
	for i, f := range j.fields {
		items = append(items, stagedColumn(i)+" AS "+sqltext.Backticks(f.Name))
	}
	return items
}

// stage writes the staging table.
func (p *streamPlanner) stage(sink string) {
	p.job.staged, p.job.sink = true, sink
	items := stagedColumns(p.job.width)
	for i, name := range items {
		if p.job.stagesAsText(i) {
			items[i] = "CAST(" + name + " AS STRING) AS " + name
		}
	}
	if p.job.mode == "complete" {
		properties := jobOptions{"weir.consistency": "eventual", streaming.CopiedToProperty: p.copiedTo}
		maps.Copy(properties, p.options.properties)
		p.writef("CREATE MATERIALIZED VIEW %s TBLPROPERTIES (%s) AS SELECT %s FROM result",
			sqltext.Backticks(p.options.staging), properties, strings.Join(items, ", "))
		return
	}
	options := jobOptions{"connector": "delta", "table": p.options.staging, "auto_compact": "false"}
	maps.Copy(options, p.options.sinkOptions)
	for key, value := range p.options.properties {
		options["properties."+key] = value
	}
	p.writeTable(options, items)
}

func (p *streamPlanner) writeDeltaSink(m *wire.WriteStream, path string, o ioOptions) error {
	write := &wire.Write{
		Source: "delta", Options: maps.Clone(m.Options),
		PartitioningColumns: m.PartitioningColumnNames, ClusteringColumns: m.ClusteringColumnNames,
	}
	maps.DeleteFunc(write.Options, func(key, _ string) bool { return o[strings.ToLower(key)] == "" })
	table, location, err := p.deltaTarget(m.TableName, path, *write)
	if err != nil {
		return err
	}
	p.job.sink = "DeltaSink[" + location + "]"
	if p.job.mode == "complete" {
		write.Mode = wire.SaveOverwrite
		p.job.deliver = func(r *request, batch *frames.Source) error {
			return r.writeDelta(table, frameOfTable(batch.Table, batch.Columns), write)
		}
		p.copiedTo = location
		p.stage(p.job.sink)
		clear(o)
		_, err = p.planDeltaWrite(table, nil, write) // which checks the options
		return err
	}
	merges, _ := p.config.get(sparksql.AutoMergeSetting)
	options := jobOptions{
		"connector": "delta", "table": location, "add_columns": cmp.Or(o.take("mergeSchema"), merges),
		"partition_by": strings.Join(m.PartitioningColumnNames, ","),
	}
	for key := range m.Options {
		if strings.HasPrefix(key, "delta.") {
			options["properties."+key] = o.take(key)
		}
	}
	o.discard("overwriteSchema") // only the mode complete overwrites
	p.writeTable(options, p.job.namedColumns())
	p.observe(&syntax.Insert{Table: table, ByName: true, Query: p.job.query})() // the job writes it, and no statement
	return nil
}

// deltaTarget returns the table of a sink, and where a job finds it. It creates one that the job could not.
func (p *streamPlanner) deltaTarget(name, path string, create wire.Write) (syntax.Name, string, error) {
	if err := checkWritable(&frames.Frame{Fields: p.job.fields}, &create); err != nil {
		return nil, "", err
	}
	create.Input = &wire.Relation{SQL: &wire.SQL{Query: "SELECT " + nullColumns(p.job.fields) + " LIMIT 0"}}
	create.Mode, create.Options = wire.SaveIgnore, maps.Collect(maps.All(create.Options))
	if path != "" {
		create.Options["path"] = path
	}
	if name == "" {
		table, err := p.tableAt(path)
		if err == nil && create.ClusteringColumns != nil {
			err = p.save(&create)
		}
		if err == nil {
			err = p.markSink(table)
		}
		location, locationErr := p.tableForJob(path)
		return table, location, cmp.Or(err, locationErr)
	}
	create.Table = &wire.SaveTable{TableName: name, SaveMethod: wire.SaveAsTable}
	table, err := parseTableName(name)
	if err := cmp.Or(err, p.saveTable(&create)); err != nil {
		return nil, "", err
	}
	location, _, err := p.deltaForJob(table)
	if err == nil && location == "" {
		err = wire.Unsupported("a stream into "+name+", which is no Delta table", "use foreachBatch")
	}
	return table, location, err
}
