package syntax

import "strings"

// The statements of Delta and Spark that only a batch session runs.
type (
	// Clone is CREATE [OR REPLACE] TABLE name [SHALLOW | DEEP] CLONE source.
	Clone struct {
		Span
		Target  *CreateTable // has no clauses but LOCATION and TBLPROPERTIES
		Shallow bool
		Source  Name
		AsOf    *AsOf
	}

	// CopyInto is COPY INTO table [(columns)] FROM source FILEFORMAT = format, with its options. The source is a path
	// or (SELECT items FROM path).
	CopyInto struct {
		Span
		Table                      Name
		Columns                    []Ident
		Items                      []*SelectItem
		Path                       Expr
		Format                     Ident
		Files                      []*Literal
		Pattern                    *Literal
		FormatOptions, CopyOptions []Property
	}

	// Reorg is REORG TABLE table [WHERE ..] APPLY (PURGE).
	Reorg struct {
		Span
		Table Name
		Where Expr
	}

	// Convert is CONVERT TO DELTA table [NO STATISTICS] [PARTITIONED BY (columns)].
	Convert struct {
		Span
		Table       Name
		PartitionBy []*ColumnDef
	}

	// GenerateManifest is GENERATE symlink_format_manifest FOR TABLE table.
	GenerateManifest struct {
		Span
		Table Name
	}

	// CreateSQLFunction is CREATE [OR REPLACE] [TEMPORARY] FUNCTION name(parameters) [RETURNS ..] RETURN body.
	CreateSQLFunction struct {
		Span
		Replace, Temporary, IfNotExists bool
		Name                            Name
		Parameters                      []*ColumnDef
		Returns                         *Type        // of a scalar function; nil: that of its value
		Columns                         []*ColumnDef // of a table function; nil: those of its query
		Comment                         *Literal
		Value                           Expr   // of a scalar function
		Query                           *Query // of a table function
	}

	// CreateFileView is CREATE [OR REPLACE] TEMPORARY VIEW name [(columns)] USING format OPTIONS (..).
	CreateFileView struct {
		Span
		Replace bool
		View    Name
		Columns []*ColumnDef
		Format  Ident
		Options []Property
	}

	// DeclareVariable is DECLARE [OR REPLACE] [VARIABLE] name [type] [DEFAULT value].
	DeclareVariable struct {
		Span
		Replace bool
		Name    Name
		Type    *Type
		Default Expr
	}

	// SetVariables is SET VARIABLE name = value, .., or SET VARIABLE (names) = (query), whose assignments have no values.
	SetVariables struct {
		Span
		Set   []*Assignment
		Query *Query
	}

	// Reset is RESET [setting].
	Reset struct {
		Span
		Key string
	}

	// Cache is CACHE TABLE table [AS query], UNCACHE TABLE [IF EXISTS] table, or CLEAR CACHE.
	Cache struct {
		Span
		Verb     string // CACHE TABLE, UNCACHE TABLE or CLEAR CACHE
		IfExists bool
		Table    Name
		Query    *Query
	}

	// UseCatalog is USE CATALOG name.
	UseCatalog struct {
		Span
		Catalog Ident
	}
)

func (*Clone) isStatement()             {}
func (*CopyInto) isStatement()          {}
func (*Reorg) isStatement()             {}
func (*Convert) isStatement()           {}
func (*GenerateManifest) isStatement()  {}
func (*CreateSQLFunction) isStatement() {}
func (*CreateFileView) isStatement()    {}
func (*DeclareVariable) isStatement()   {}
func (*SetVariables) isStatement()      {}
func (*Reset) isStatement()             {}
func (*Cache) isStatement()             {}
func (*UseCatalog) isStatement()        {}

// IsSessionCatalog reports whether a name is one that Spark or Databricks gives to the default catalog.
func IsSessionCatalog(name string) bool {
	return strings.EqualFold(name, "spark_catalog") || strings.EqualFold(name, "hive_metastore")
}
