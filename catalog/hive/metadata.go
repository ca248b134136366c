package hive

import (
	"regexp"
	"strings"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/deltalake"
)

// This file names the fields of the metastore's Table struct, and builds that struct as Spark does for a Delta table.

// The field IDs of the structs Table, StorageDescriptor, SerDeInfo and FieldSchema (a column) in Hive's Thrift IDL.
const (
	TableName, TableDatabase, TableOwner, TableCreated           = 1, 2, 3, 4
	TableStorage, TablePartitionKeys, TableParameters, TableType = 7, 8, 9, 12

	StorageColumns, StorageLocation, StorageInput, StorageOutput = 1, 2, 3, 4
	StorageBuckets, StorageSerde                                 = 6, 7

	SerdeLibrary, SerdeParameters = 2, 3

	ColumnName, ColumnType = 1, 2
)

// provider is the table parameter in which Spark names the format. Spark and Trino recognize a Delta table by it.
const provider = "spark.sql.sources.provider"

// SetLocation sets the folder in a Table struct. For Delta and Spark's other formats it also sets the SerDe parameter
// path, which clients read too.
func SetLocation(t Struct, at string) {
	storage := t.Child(TableStorage)
	if storage == nil {
		storage = Struct{}
		t[TableStorage] = storage
	}
	storage[StorageLocation] = at
	if t.StringMap(TableParameters)[provider] == "" {
		return
	}
	serde := storage.Child(StorageSerde)
	if serde == nil {
		serde = Struct{}
		storage[StorageSerde] = serde
	}
	params := serde.StringMap(SerdeParameters)
	params["path"] = at
	serde[SerdeParameters] = StringMap(params)
}

// DeltaTable returns the Table struct of a Delta table. Its one column is a placeholder: readers take the real columns
// from the Delta log.
func DeltaTable(e *catalog.Entry) Struct {
	t := Struct{
		TableName: strings.ToLower(e.Name), TableDatabase: strings.ToLower(e.Database), TableOwner: "weir",
		TableCreated: int32(max(e.Created.Unix(), 0)), 5: int32(0), 6: int32(0),
		TableStorage: Struct{
			StorageColumns: StructList(Struct{1: "col", 2: "array<string>", 3: "from deserializer"}),
			StorageInput:   "org.apache.hadoop.mapred.SequenceFileInputFormat",
			StorageOutput:  "org.apache.hadoop.hive.ql.io.HiveSequenceFileOutputFormat",
			5:              false, 6: int32(-1), 8: StringList(nil), 9: StructList(), 10: StringMap(nil),
			StorageSerde: Struct{
				SerdeLibrary: textSerde, SerdeParameters: StringMap(map[string]string{"serialization.format": "1"}),
			},
		},
		TablePartitionKeys: StructList(), TableType: "MANAGED_TABLE",
		TableParameters: StringMap(map[string]string{provider: "delta", partitionProvider: "catalog"}),
	}
	SetLocation(t, e.Location)
	return t
}

// IsDelta reports whether a Table struct describes a Delta table.
func IsDelta(t Struct) bool {
	return strings.EqualFold(t.StringMap(TableParameters)[provider], "delta")
}

// hiveNames are Hive's for types that Delta calls otherwise.
var hiveNames = strings.NewReplacer(
	"timestamp_ntz", "timestamp", "long", "bigint", "integer", "int", "short", "smallint", "byte", "tinyint")

// TypeName returns a type in Hive's spelling.
func TypeName(t *deltalake.Type) string {
	switch t.Kind {
	case deltalake.KindList:
		return "array<" + TypeName(t.Elem) + ">"
	case deltalake.KindMap:
		return "map<" + TypeName(t.Key) + "," + TypeName(t.Elem) + ">"
	case deltalake.KindStruct:
		var fields []string
		for _, f := range t.Fields {
			if !plainName.MatchString(f.Name) {
				return "string" // Hive cannot parse the type, and Spark has it from SparkSchemaKey
			}
			fields = append(fields, f.Name+":"+TypeName(f.Type))
		}
		return "struct<" + strings.Join(fields, ",") + ">"
	default:
		return hiveNames.Replace(t.String())
	}
}

var plainName = regexp.MustCompile(`^[A-Za-z_]\w*$`)
