package files

import (
	"io/fs"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/stream/spi"
)

func sinkOption(name, value string) SinkOption {
	return func(d *declaration) { d.options[name] = value }
}

// PartitionBy writes rows to Hive-style folders such as shop=7, and leaves these columns out of the files. Option
// partition_by.
func PartitionBy(columns ...string) SinkOption {
	return sinkOption("partition_by", strings.Join(columns, ","))
}

// Folder writes rows to the subfolders that a template such as "{host}/%Y-%m-%d" names. Time escapes use the event
// time by default. Option folder.
func Folder(template string) SinkOption { return sinkOption("folder", template) }

// FolderColumn writes each row to the relative path that a column holds, and leaves the column out. Option folder_column.
func FolderColumn(name string) SinkOption { return sinkOption("folder_column", name) }

// NameColumn gives the copy of a whole file the name or relative path that a column holds. Option name_column.
func NameColumn(name string) SinkOption { return sinkOption("name_column", name) }

// Permissions sets the mode of local files. Option permissions.
func Permissions(mode fs.FileMode) SinkOption {
	return sinkOption("permissions", strconv.FormatUint(uint64(mode), 8))
}

// WriteSeparator sets the field separator of CSV files. Option separator.
func WriteSeparator(c byte) SinkOption { return sinkOption("separator", string(rune(c))) }

// InferColumns makes CSV columns of the members that each row has as JSON. It needs WriteHeader. Option infer_columns.
func InferColumns() SinkOption { return sinkOption("infer_columns", "true") }

// FilePrefix sets the start of file names, a template like that of Folder. Option file_prefix.
func FilePrefix(template string) SinkOption { return sinkOption("file_prefix", template) }

// FileSuffix replaces the format's file extension. Option file_suffix.
func FileSuffix(text string) SinkOption { return sinkOption("file_suffix", text) }

// ClockTime makes time escapes use the time at which a row reaches the sink. Option time.
func ClockTime() SinkOption { return sinkOption("time", "clock") }

// TimeColumn makes time escapes use a column. Option time_column.
func TimeColumn(name string) SinkOption { return sinkOption("time_column", name) }

// TimeZone sets the zone of time escapes, such as Europe/Berlin; UTC by default. Option time_zone.
func TimeZone(name string) SinkOption { return sinkOption("time_zone", name) }

// TimeRound rounds the time of escapes down to a multiple of seconds, minutes or hours. Option time_round.
func TimeRound(step time.Duration) SinkOption { return sinkOption("time_round", step.String()) }

// TextColumn names the field of a struct that the format "raw" writes. Option column.
func TextColumn(name string) SinkOption { return sinkOption("column", name) }

// SequenceFile lets the format "raw" write Hadoop SequenceFiles whose values are "bytes" or "text". Option sequence_file.
func SequenceFile(values string) SinkOption { return sinkOption("sequence_file", values) }

// SequenceKey names the time field that gives the keys of a SequenceFile. Option sequence_key.
func SequenceKey(name string) SinkOption { return sinkOption("sequence_key", name) }

// Compression sets the codec: "none", "zstd", "gzip" except for Parquet, or "snappy" for Parquet and Avro. Option
// compression.
func Compression(name string) SinkOption { return sinkOption("compression", name) }

// MaxFileRows limits the rows of a file. Option max_file_rows.
func MaxFileRows(n int64) SinkOption { return sinkOption("max_file_rows", strconv.FormatInt(n, 10)) }

// RollInterval collects rows across checkpoints until the oldest has this age. Option roll_interval.
func RollInterval(age time.Duration) SinkOption { return sinkOption("roll_interval", age.String()) }

// BufferSize sets the memory of a subtask for rows whose file is not open; 64 MiB by default. Option buffer_size.
func BufferSize(bytes int64) SinkOption {
	return sinkOption("buffer_size", strconv.FormatInt(bytes, 10))
}

// SuccessFile writes an empty file such as _SUCCESS to each folder when its period and the delay have passed, or the
// input has ended. Options success_file and success_delay.
func SuccessFile(name string, delay time.Duration) SinkOption {
	return func(d *declaration) {
		d.options["success_file"], d.options["success_delay"], d.options[spi.ProgressOption] = name, delay.String(), "true"
	}
}
