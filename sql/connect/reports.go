package connect

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/result"
)

// This file gives the outcomes of Delta's statements the columns that they have in Spark.

// resultOf returns structs as rows, unless err is set. Maps are sorted, so that equal rows have equal bytes.
func resultOf[T any](rows []T, err error) (*column.Batch, error) {
	schema, invalid := column.SchemaOf[T]()
	if err := cmp.Or(err, invalid); err != nil {
		return nil, err
	}
	b, err := column.BatchOf(schema, rows)
	if err != nil {
		return nil, err
	}
	for _, v := range b.Columns {
		if v.Type.Kind == column.KindMap {
			sortMapEntries(v, b.Len)
		}
	}
	return b, nil
}

func sortMapEntries(v *column.Vector, rows int) {
	var order []int32
	key := func(i int32) string { return v.Children[0].StringAt(int(i)) }
	for row := range rows {
		for i := v.Offsets[row]; i < v.Offsets[row+1]; i++ {
			order = append(order, i)
		}
		slices.SortFunc(order[v.Offsets[row]:], func(a, b int32) int { return strings.Compare(key(a), key(b)) })
	}
	for i, part := range v.Children {
		v.Children[i] = column.NewVector(part.Type)
		v.Children[i].AppendIndexed(part, order)
	}
}

func valueResult[T any](value T, err error) (*column.Batch, error) {
	return resultOf([]struct{ Value T }{{value}}, err)
}

func noResult(err error) (*column.Batch, error) { return column.NewBatch(column.NewSchema()), err }

func nullIfEmpty(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// reportedRows runs a statement, and returns Spark's rows for it, or else the engine's.
func (r *request) reportedRows(statement syntax.Statement) (*column.Batch, error) {
	out, err := r.run(statement)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	m, table := out.Report.Metrics, out.Report.Table
	switch n := statement.(type) {
	case *syntax.Update, *syntax.Delete:
		return resultOf([]struct{ NumAffectedRows int64 }{{out.Changed}}, nil)
	case *syntax.Merge:
		type row struct{ NumAffectedRows, NumUpdatedRows, NumDeletedRows, NumInsertedRows int64 }
		return resultOf([]row{{out.Changed, m.RowsUpdated, m.RowsDeleted, m.RowsInserted}}, nil)
	case *syntax.Restore:
		type row struct {
			TableSizeAfterRestore, NumOfFilesAfterRestore                          int64
			NumRemovedFiles, NumRestoredFiles, RemovedFilesSize, RestoredFilesSize int64
		}
		return resultOf([]row{{table.SizeBytes(), int64(table.NumFiles()),
			int64(m.FilesRemoved), int64(m.FilesAdded), m.BytesRemoved, m.BytesAdded}}, nil)
	case *syntax.Optimize:
		return r.optimizeRows(n.Table, m)
	case *syntax.Vacuum:
		return r.vacuumRows(n, out.Report)
	case *syntax.Describe:
		switch n.What {
		case "HISTORY":
			return historyRows(out.Report.History)
		case "DETAIL":
			return r.detailRows(n.Name, table)
		}
	}
	return r.allRows(out)
}

func (r *request) optimizeRows(table syntax.Name, m *deltalake.Metrics) (*column.Batch, error) {
	type files struct {
		Count int   `delta:"totalFiles"`
		Bytes int64 `delta:"totalSize"`
	}
	type metrics struct {
		NumAdded   int   `delta:"numFilesAdded"`
		NumRemoved int   `delta:"numFilesRemoved"`
		Added      files `delta:"filesAdded"`
		Removed    files `delta:"filesRemoved"`
	}
	type row struct {
		Path    string
		Metrics metrics
	}
	info, err := r.existingTable(table)
	if err != nil {
		return nil, err
	}
	added, removed := files{m.FilesAdded, m.BytesAdded}, files{m.FilesRemoved, m.BytesRemoved}
	return resultOf([]row{{info.Location, metrics{added.Count, removed.Count, added, removed}}}, nil)
}

func (r *request) vacuumRows(n *syntax.Vacuum, report result.Report) (*column.Batch, error) {
	type row struct{ Path string }
	info, err := r.existingTable(n.Table)
	if err != nil {
		return nil, err
	}
	if !n.DryRun {
		return resultOf([]row{{info.Location}}, nil)
	}
	var rows []row
	for _, file := range report.Files {
		rows = append(rows, row{info.Location + "/" + file})
	}
	return resultOf(rows, nil)
}

// A historyRow has nulls in the columns that only Databricks fills.
type historyRow struct {
	Version        int64
	Timestamp      time.Time
	UserID         *string `delta:"userId"`
	UserName       *string `delta:"userName"`
	Operation      *string
	Parameters     map[string]string `delta:"operationParameters"`
	Job, Notebook  *string
	ClusterID      *string           `delta:"clusterId"`
	ReadVersion    *int64            `delta:"readVersion"`
	IsolationLevel *string           `delta:"isolationLevel"`
	IsBlindAppend  *bool             `delta:"isBlindAppend"`
	Metrics        map[string]string `delta:"operationMetrics"`
	UserMetadata   *string           `delta:"userMetadata"`
	EngineInfo     *string           `delta:"engineInfo"`
}

// mergeMetrics has Spark's names for the metrics of a MERGE that Weir has committed.
var mergeMetrics = map[string]string{
	"numInsertedRows": "numTargetRowsInserted", "numUpdatedRows": "numTargetRowsUpdated",
	"numDeletedRows": "numTargetRowsDeleted", "numCopiedRows": "numTargetRowsCopied",
	"numAddedFiles": "numTargetFilesAdded", "numRemovedFiles": "numTargetFilesRemoved",
	"numAddedBytes": "numTargetBytesAdded", "numRemovedBytes": "numTargetBytesRemoved",
	"numDeletionVectorsAdded": "numTargetDeletionVectorsAdded",
}

func historyRows(history []deltalake.HistoryEntry) (*column.Batch, error) {
	var rows []historyRow
	for _, h := range history {
		c, metrics := h.Info, map[string]string{}
		for name, value := range c.OperationMetrics {
			if c.Operation == "MERGE" {
				name = cmp.Or(mergeMetrics[name], name)
			}
			metrics[name] = value
		}
		if c.Operation == "MERGE" && c.OperationMetrics["numCopiedRows"] != "" {
			written := 0
			for _, name := range []string{"numInsertedRows", "numUpdatedRows", "numCopiedRows"} {
				n, _ := strconv.Atoi(c.OperationMetrics[name]) // Weir has written it.
				written += n
			}
			metrics["numOutputRows"] = strconv.Itoa(written)
		}
		rows = append(rows, historyRow{
			Version: h.Version, Timestamp: h.AsOf, Operation: nullIfEmpty(c.Operation),
			Parameters: c.OperationParameters, ReadVersion: c.ReadVersion, IsolationLevel: nullIfEmpty(c.IsolationLevel),
			IsBlindAppend: c.IsBlindAppend, Metrics: metrics,
			UserMetadata: nullIfEmpty(c.UserMetadata), EngineInfo: nullIfEmpty(c.EngineInfo),
		})
	}
	return resultOf(rows, nil)
}

type detailRow struct {
	Format, ID        string
	Name, Description *string
	Location          string
	CreatedAt         time.Time `delta:"createdAt"`
	LastModified      time.Time `delta:"lastModified"`
	PartitionBy       []string  `delta:"partitionColumns"`
	ClusterBy         []string  `delta:"clusteringColumns"`
	Files             int64     `delta:"numFiles"`
	Bytes             int64     `delta:"sizeInBytes"`
	Properties        map[string]string
	ReaderVersion     int32    `delta:"minReaderVersion"`
	WriterVersion     int32    `delta:"minWriterVersion"`
	Features          []string `delta:"tableFeatures"`
}

func (r *request) detailRows(name syntax.Name, table *deltalake.Snapshot) (*column.Batch, error) {
	info, err := r.existingTable(name)
	if err != nil {
		return nil, err
	}
	m, protocol := table.Metadata(), table.Protocol()
	list := func(names []string) []string { return append([]string{}, names...) } // never null
	row := detailRow{
		Format: "delta", ID: m.ID, Description: nullIfEmpty(m.Description), Location: info.Location,
		CreatedAt: time.UnixMilli(m.CreatedTime), LastModified: table.Timestamp().Truncate(time.Microsecond),
		PartitionBy: list(m.PartitionColumns), ClusterBy: list(table.ClusteringColumns()),
		Files: int64(table.NumFiles()), Bytes: table.SizeBytes(), Properties: maps.Collect(maps.All(m.Configuration)),
		ReaderVersion: int32(protocol.MinReaderVersion), WriterVersion: int32(protocol.MinWriterVersion),
		Features: list(protocol.Features()),
	}
	if !isDeltaPath(name) {
		row.Name = new(sessionCatalog + "." + info.Database + "." + info.Name)
	}
	return resultOf([]detailRow{row}, nil)
}
