package wire

// A Catalog is a call of spark.catalog. It has one field set.
type Catalog struct {
	CurrentDatabase      *Empty              `pb:"1"`
	SetCurrentDatabase   *DatabaseName       `pb:"2"`
	ListDatabases        *Pattern            `pb:"3"`
	ListTables           *Listing            `pb:"4"`
	ListFunctions        *Listing            `pb:"5"`
	ListColumns          *TableInDatabase    `pb:"6"`
	GetDatabase          *DatabaseName       `pb:"7"`
	GetTable             *TableInDatabase    `pb:"8"`
	GetFunction          *FunctionInDatabase `pb:"9"`
	DatabaseExists       *DatabaseName       `pb:"10"`
	TableExists          *TableInDatabase    `pb:"11"`
	FunctionExists       *FunctionInDatabase `pb:"12"`
	CreateTable          *CreateTable        `pb:"14"`
	DropTempView         *ViewName           `pb:"15"`
	DropGlobalTempView   *ViewName           `pb:"16"`
	RecoverPartitions    *TableName          `pb:"17"`
	IsCached             *TableName          `pb:"18"`
	CacheTable           *CacheTable         `pb:"19"`
	UncacheTable         *TableName          `pb:"20"`
	ClearCache           *Empty              `pb:"21"`
	RefreshTable         *TableName          `pb:"22"`
	RefreshByPath        *Path               `pb:"23"`
	CurrentCatalog       *Empty              `pb:"24"`
	SetCurrentCatalog    *CatalogName        `pb:"25"`
	ListCatalogs         *Pattern            `pb:"26"`
	DropTable            *DropTable          `pb:"27"`
	DropView             *DropView           `pb:"28"`
	CreateDatabase       *CreateDatabase     `pb:"29"`
	DropDatabase         *DropDatabase       `pb:"30"`
	ListPartitions       *TableName          `pb:"31"`
	ListViews            *Listing            `pb:"32"`
	GetTableProperties   *TableName          `pb:"33"`
	GetCreateTableString *ShowCreateTable    `pb:"34"`
	TruncateTable        *TableName          `pb:"35"`
	AnalyzeTable         *AnalyzeTable       `pb:"36"`
}

// The arguments of those calls.
type (
	CatalogName struct {
		CatalogName string `pb:"1"`
	}
	DatabaseName struct {
		DBName string `pb:"1"`
	}
	TableName struct {
		TableName string `pb:"1"`
	}
	ViewName struct {
		ViewName string `pb:"1"`
	}
	Path struct {
		Path string `pb:"1"`
	}
	Pattern struct {
		Pattern *string `pb:"1"`
	}
	Listing struct {
		DBName  string  `pb:"1"`
		Pattern *string `pb:"2"`
	}
	TableInDatabase struct {
		TableName string `pb:"1"`
		DBName    string `pb:"2"`
	}
	FunctionInDatabase struct {
		FunctionName string `pb:"1"`
		DBName       string `pb:"2"`
	}
	CreateTable struct {
		TableName   string            `pb:"1"`
		Path        string            `pb:"2"`
		Source      string            `pb:"3"`
		Description string            `pb:"4"`
		Schema      *DataType         `pb:"5"`
		Options     map[string]string `pb:"6"`
	}
	CacheTable struct {
		TableName    string        `pb:"1"`
		StorageLevel *StorageLevel `pb:"2"`
	}
	DropTable struct {
		TableName string  `pb:"1"`
		IfExists  bool    `pb:"2"`
		Purge     Refused `pb:"3"`
	}
	DropView struct {
		ViewName string `pb:"1"`
		IfExists bool   `pb:"2"`
	}
	CreateDatabase struct {
		DBName      string  `pb:"1"`
		IfNotExists bool    `pb:"2"`
		Properties  Refused `pb:"3"`
	}
	DropDatabase struct {
		DBName   string `pb:"1"`
		IfExists bool   `pb:"2"`
		Cascade  bool   `pb:"3"`
	}
	ShowCreateTable struct {
		TableName string  `pb:"1"`
		AsSerde   Refused `pb:"2"`
	}
	AnalyzeTable struct {
		TableName string  `pb:"1"`
		NoScan    Ignored `pb:"2"`
	}
)
