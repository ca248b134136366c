package syntax

func (p *printer) batchStatement(statement Statement) {
	switch s := statement.(type) {
	case *Clone:
		p.createHead(s.Target)
		p.when(s.Shallow, " SHALLOW")
		p.write(" CLONE ", s.Source)
		p.clause(" ", s.AsOf)
		list(p, " TBLPROPERTIES (", s.Target.Properties, ")")
		p.clause(" LOCATION ", s.Target.Location)
	case *CopyInto:
		p.copyInto(s)
	case *Reorg:
		p.write("REORG TABLE ", s.Table)
		p.clause(" WHERE ", s.Where)
		p.write(" APPLY (PURGE)")
	case *Convert:
		p.write("CONVERT TO DELTA ", s.Table)
		list(p, " PARTITIONED BY (", s.PartitionBy, ")")
	case *GenerateManifest:
		p.write("GENERATE symlink_format_manifest FOR TABLE ", s.Table)
	case *CreateSQLFunction:
		p.sqlFunction(s)
	case *CreateFileView:
		p.write("CREATE ")
		p.when(s.Replace, "OR REPLACE ")
		p.write("TEMPORARY VIEW ", s.View)
		list(p, " (", s.Columns, ")")
		p.write(" USING ", s.Format)
		list(p, " OPTIONS (", s.Options, ")")
	case *DeclareVariable:
		p.write("DECLARE ")
		p.when(s.Replace, "OR REPLACE ")
		p.write("VARIABLE ", s.Name)
		p.clause(" ", s.Type)
		p.clause(" DEFAULT ", s.Default)
	case *SetVariables:
		p.write("SET VARIABLE ")
		p.when(s.Query != nil, "(")
		join(p, ", ", s.Set)
		p.when(s.Query != nil, ") = (", s.Query, ")")
	case *Reset:
		p.write("RESET")
		p.when(s.Key != "" && p.dialect == DuckDB, " ", s.Key)
		p.when(s.Key != "" && p.dialect != DuckDB, " ", p.quoted(s.Key))
	case *Cache:
		p.write(s.Verb)
		p.when(s.IfExists, " IF EXISTS")
		p.when(s.Table != nil, " ", s.Table)
		p.clause(" AS ", s.Query)
	case *UseCatalog:
		p.write("USE CATALOG ", s.Catalog)
	default:
		p.streamingStatement(statement)
	}
}

// createHead writes CREATE TABLE up to the table's name.
func (p *printer) createHead(s *CreateTable) {
	p.when(!s.MustExist, "CREATE ")
	p.when(s.Replace && !s.MustExist, "OR ")
	p.when(s.Replace, "REPLACE ")
	p.when(s.External, "EXTERNAL ")
	p.write("TABLE ")
	p.when(s.IfNotExists, "IF NOT EXISTS ")
	p.write(s.Table)
}

func (p *printer) copyInto(s *CopyInto) {
	p.write("COPY INTO ", s.Table)
	list(p, " (", s.Columns, ")")
	p.write(" FROM ")
	list(p, "(SELECT ", s.Items, " FROM ")
	p.write(primary{s.Path})
	p.when(s.Items != nil, ")")
	p.write(" FILEFORMAT = ", s.Format)
	list(p, " FILES = (", s.Files, ")")
	p.clause(" PATTERN = ", s.Pattern)
	list(p, " FORMAT_OPTIONS (", s.FormatOptions, ")")
	list(p, " COPY_OPTIONS (", s.CopyOptions, ")")
}

func (p *printer) sqlFunction(s *CreateSQLFunction) {
	p.write("CREATE ")
	p.when(s.Replace, "OR REPLACE ")
	p.when(s.Temporary, "TEMPORARY ")
	p.write("FUNCTION ")
	p.when(s.IfNotExists, "IF NOT EXISTS ")
	p.write(s.Name, "(")
	join(p, ", ", s.Parameters)
	p.write(")")
	p.clause(" RETURNS ", s.Returns)
	p.when(s.Query != nil, " RETURNS TABLE")
	list(p, " (", s.Columns, ")")
	p.clause(" COMMENT ", s.Comment)
	p.clause(" RETURN ", s.Value)
	p.clause(" RETURN ", s.Query)
}
