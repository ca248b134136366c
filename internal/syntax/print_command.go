package syntax

import (
	"fmt"
)

// command writes the statements that are no queries and do not write rows.
func (p *printer) command(statement Statement) {
	switch s := statement.(type) {
	case *Use:
		p.write("USE ", s.Database)
	case *Show:
		p.write("SHOW ", s.What)
		p.when(s.What == "GRANTS" && s.Name != nil, " ON ", s.Kind)
		p.when(s.What == "INDEXES", " IN")
		p.when(s.What == "COLUMNS" || s.Name != nil && (s.What == "TABLES" || s.What == "VIEWS" || s.What == "USER FUNCTIONS"), " IN")
		p.when(s.Name != nil, " ", s.Name)
		p.when(s.Property != "", " (", p.quoted(s.Property), ")")
		p.clause(" LIKE ", s.Like)
		list(p, " PARTITION (", s.Partition, ")")
	case *Describe:
		p.write("DESCRIBE ", s.What, " ", s.Name)
		p.clause(" ", s.AsOf)
		p.clause(" LIMIT ", s.Limit)
		p.clause("", s.Query)
	case *Grant:
		p.grant(s)
	case *Optimize:
		p.write("OPTIMIZE ", s.Table)
		p.when(s.Full, " FULL")
		p.clause(" WHERE ", s.Where)
		list(p, " ZORDER BY (", s.ZOrder, ")")
	case *Vacuum:
		p.write("VACUUM ", s.Table)
		p.when(s.Lite, " LITE")
		p.when(s.Hours != nil, " RETAIN ", primary{s.Hours}, " HOURS")
		p.when(s.DryRun, " DRY RUN")
	case *Restore:
		p.write("RESTORE TABLE ", s.Table, " TO ", s.To)
	case *Truncate:
		p.write("TRUNCATE TABLE ", s.Table)
		list(p, " PARTITION (", s.Partition, ")")
	case *Refresh:
		p.when(s.Analyze, "ANALYZE TABLE ", s.Table, " COMPUTE STATISTICS")
		p.when(!s.Analyze, "REFRESH TABLE ", s.Table)
	case *RefreshView:
		p.write("REFRESH MATERIALIZED VIEW ", s.View)
		p.when(s.Job != nil, " FOR JOB ", s.Job, " AS ", s.Definition)
	case *Cancel:
		p.write("CANCEL ", s.ID)
	case *Explain:
		p.write("EXPLAIN ")
		p.when(s.Analyze, "ANALYZE ")
		p.clause("", s.Query)
		p.clause("", s.Statement)
	case *Transaction:
		p.write(s.Action)
		p.when(s.Modes != "", " ", s.Modes)
	case *Copy:
		p.write("COPY ", s.Table)
		p.when(s.Query != nil, "(", s.Query, ")")
		list(p, " (", s.Columns, ")")
		p.when(s.From, " FROM ")
		p.when(!s.From, " TO ")
		p.write(primary{s.Target})
		p.when(s.Options != "", " ", s.Options)
	case *Local:
		p.write(s.Text)
	default:
		p.definition(statement)
	}
}

// definition writes CREATE, ALTER and DROP.
func (p *printer) definition(statement Statement) {
	create := func(replace bool, kind string, ifNotExists bool) {
		p.write("CREATE ")
		p.when(replace, "OR REPLACE ")
		p.write(kind, " ")
		p.when(ifNotExists, "IF NOT EXISTS ")
	}
	switch s := statement.(type) {
	case *CreateTable:
		p.createHead(s)
		p.when(s.Like != nil, " LIKE ", s.Like)
		list(p, " (", s.Columns, ")")
		p.when(s.Using.Name != "", " USING ", s.Using)
		list(p, " PARTITIONED BY (", s.PartitionBy, ")")
		list(p, " CLUSTER BY (", s.ClusterBy, ")")
		p.clause(" COMMENT ", s.Comment)
		p.clause(" LOCATION ", s.Location)
		list(p, " OPTIONS (", s.Options, ")")
		list(p, " TBLPROPERTIES (", s.Properties, ")")
		p.clause(" AS ", s.Query)
	case *CreateView:
		kind := "VIEW"
		if s.Temporary {
			kind = "TEMPORARY VIEW"
		}
		create(s.Replace, kind, s.IfNotExists)
		p.write(s.View)
		list(p, " (", s.Columns, ")")
		p.clause(" COMMENT ", s.Comment)
		p.write(" AS ", s.Query)
	case *CreateIndex:
		create(false, "INDEX", s.IfNotExists)
		p.when(s.Name.Name != "", s.Name, " ")
		p.write("ON ", s.Table)
		list(p, " (", s.Columns, ")")
		list(p, " WITH (", s.Options, ")")
	case *DropIndex:
		p.write("DROP INDEX ")
		p.when(s.IfExists, "IF EXISTS ")
		p.write(s.Name)
		p.when(s.Table != nil, " ON ", s.Table)
	case *CreateDatabase:
		create(false, "DATABASE", s.IfNotExists)
		p.write(s.Database)
	case *AlterTable:
		if _, ok := s.Change.(*RepairPartitions); ok {
			p.write("REPAIR TABLE ", s.Table, " ", s.Change)
			break
		}
		_, comment := s.Change.(*SetComment)
		p.when(comment, "COMMENT ON")
		p.when(!comment, "ALTER")
		p.write(" TABLE ", s.Table, " ", s.Change)
	case *AlterView:
		p.write("ALTER VIEW ", s.View)
		p.when(s.RenameTo != nil, " RENAME TO ", s.RenameTo)
		p.clause(" AS ", s.Query)
	case *AlterDatabase:
		p.write("ALTER DATABASE ", s.Database, " OWNER TO ", s.Owner)
	case *Drop:
		p.write("DROP ", s.Kind, " ")
		p.when(s.IfExists, "IF EXISTS ")
		p.write(s.Name)
		p.when(s.Cascade, " CASCADE")
	default:
		p.batchStatement(statement)
	}
}

func (p *printer) alteration(change Alteration) {
	switch c := change.(type) {
	case *RenameTable:
		p.write("RENAME TO ", c.To)
	case *AddColumns:
		p.write("ADD COLUMNS ")
		p.when(c.IfNotExists, "IF NOT EXISTS ")
		list(p, "(", c.Columns, ")")
	case *ChangePartitions:
		p.changePartitions(c)
	case *RepairPartitions:
		p.write(c.Mode, " PARTITIONS")
	case *ReplaceColumns:
		list(p, "REPLACE COLUMNS (", c.Columns, ")")
	case *SetComment:
		p.write("IS ", c.Comment)
	case *DropColumns:
		p.write("DROP COLUMNS ")
		p.when(c.IfExists, "IF EXISTS ")
		list(p, "(", c.Columns, ")")
	case *RenameColumn:
		p.write("RENAME COLUMN ", c.Column, " TO ", c.To)
	case *AlterColumn:
		p.write("ALTER COLUMN ", c.Column)
		p.clause(" SET DATA TYPE ", c.Type)
		p.clause(" COMMENT ", c.Comment)
		p.when(c.SetNotNull, " SET NOT NULL")
		p.when(c.DropNotNull, " DROP NOT NULL")
		p.when(c.SyncIdentity, " SYNC IDENTITY")
		p.when(c.First, " FIRST")
		p.when(c.After != nil, " AFTER ", c.After)
		p.when(c.DropDefault, " DROP DEFAULT")
		p.clause(" SET DEFAULT ", c.Default)
	case *SetProperties:
		list(p, "SET TBLPROPERTIES (", c.Properties, ")")
	case *UnsetProperties:
		p.write("UNSET TBLPROPERTIES ")
		p.when(c.IfExists, "IF EXISTS ")
		keys := make([]string, len(c.Keys))
		for i, key := range c.Keys {
			keys[i] = p.quoted(key)
		}
		list(p, "(", keys, ")")
	case *AddConstraint:
		p.write("ADD CONSTRAINT ", c.Name, " CHECK (", c.Check, ")")
	case *DropConstraint:
		p.write("DROP CONSTRAINT ")
		p.when(c.IfExists, "IF EXISTS ")
		p.write(c.Name)
	case *ClusterBy:
		p.when(c.Columns == nil, "CLUSTER BY NONE")
		list(p, "CLUSTER BY (", c.Columns, ")")
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", change))
	}
}
