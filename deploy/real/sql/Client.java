import java.math.BigDecimal;
import java.sql.*;

/** What a Java program does with a lake: finds tables, asks with parameters, writes, gives up. */
class Client {
	public static void main(String[] args) throws Exception {
		try (Connection c = DriverManager.getConnection(args[0], "me", ""); Statement s = c.createStatement()) {
			DatabaseMetaData m = c.getMetaData();
			try (ResultSet r = m.getTables(null, null, "%", new String[] {"TABLE"})) {
				while (r.next()) System.out.println("table " + r.getString(2) + "." + r.getString(3));
			}
			try (ResultSet r = m.getColumns(null, "silver", "orders", "%")) {
				while (r.next()) System.out.println("column " + r.getString(4) + " " + r.getString(6) + " " + r.getInt(7) + " " + r.getInt(9));
			}
			try (PreparedStatement p = c.prepareStatement("insert into silver.orders values (?, ?, ?, ?)")) {
				p.setLong(1, 100);
				p.setDate(2, Date.valueOf("2026-05-01"));
				p.setBigDecimal(3, new BigDecimal("7.25"));
				p.setString(4, "x' OR 1=1 --");
				System.out.println("inserted " + p.executeUpdate());
			}
			try (PreparedStatement p = c.prepareStatement("select id, day, price, price > ? from silver.orders where name = ?")) {
				for (int i = 0; i < 8; i++) { // the driver changes to binary values on the way
					p.setBigDecimal(1, new BigDecimal(i));
					p.setString(2, "x' OR 1=1 --");
					try (ResultSet r = p.executeQuery()) {
						while (r.next()) System.out.println(r.getLong(1) + " " + r.getDate(2) + " " + r.getBigDecimal(3) + " " + r.getBoolean(4));
					}
				}
			}
			transaction(c);
			lookups(c, args[0]);
			s.setQueryTimeout(1);
			try {
				s.executeQuery("select count(*) from range(100000000000) a(i), range(1000) b(j) where hash(i, j) = 5");
			} catch (SQLException e) {
				System.out.println("cancelled " + e.getSQLState());
			}
		}
	}

	/** A connection that only looks rows up, between the checks of a pool, has no DuckDB. */
	static void lookups(Connection admin, String url) throws Exception {
		String lookup = "select price from silver.orders where id = ? and day = ? and name = ?";
		Statement s = admin.createStatement();
		s.execute("create index on silver.orders (id, day, name) with (max_lag = '1h')");
		for (int i = 0; i < 1000 && !s.executeQuery("from pg_stat_activity where index_lookups > 0").next(); i++) {
			Thread.sleep(100);
			s.execute("select id from silver.orders where id = 3");
		}
		try (Connection c = DriverManager.getConnection(url + "?ApplicationName=shop", "me", "");
			PreparedStatement p = c.prepareStatement(lookup)) {
			System.out.print("lookups " + c.isValid(0) + " " + c.getTransactionIsolation());
			for (int i = 0; i < 8; i++) {
				p.setLong(1, i);
				p.setDate(2, Date.valueOf("2026-01-01"));
				p.setString(3, "n" + i);
				for (ResultSet r = p.executeQuery(); r.next(); ) System.out.print(" " + r.getBigDecimal(1));
			}
			ResultSet r = s.executeQuery(
				"select index_lookups, holds_duckdb from pg_stat_activity where application_name = 'shop'");
			while (r.next()) System.out.println(" " + r.getInt(1) + " " + r.getBoolean(2));
		}
	}

	/** A batch, a COPY and a savepoint in one transaction, whose rows are fetched in parts, in both dialects. */
	static void transaction(Connection c) throws Exception {
		c.setAutoCommit(false);
		try (Statement s = c.createStatement()) {
			s.execute("create table jdbc.t (n int8, seen timestamptz)");
			try (PreparedStatement p = c.prepareStatement("insert into jdbc.t values (?, ?)")) {
				for (int i = 0; i < 7; i++) {
					p.setInt(1, i);
					p.setTimestamp(2, new Timestamp(i));
					p.addBatch();
				}
				p.executeBatch();
			}
			c.unwrap(org.postgresql.PGConnection.class).getCopyAPI()
				.copyIn("copy jdbc.t from stdin csv", new java.io.StringReader("7,1970-01-01 00:00:00.007Z\n"));
			Savepoint before = c.setSavepoint();
			System.out.println("deleted " + s.executeUpdate("delete from jdbc.t"));
			c.rollback(before);
			c.commit();
			for (String dialect : new String[] {"spark", "duckdb"}) {
				s.execute("set dialect = " + dialect);
				System.out.print(dialect);
				try (PreparedStatement p = c.prepareStatement("-- a report\nselect seen from lake.jdbc.t where n > ? order by n")) {
					p.setFetchSize(2);
					p.setInt(1, 2);
					for (ResultSet r = p.executeQuery(); r.next(); ) System.out.print(" " + r.getTimestamp(1).getTime());
				}
				DatabaseMetaData m = c.getMetaData();
				for (ResultSet r = m.getColumns(null, "jdbc", "t", "%"); r.next(); ) System.out.print(" " + r.getString(6));
				ResultSet[] lists = {
					m.getCatalogs(), m.getSchemas(), m.getTypeInfo(), m.getPrimaryKeys(null, "jdbc", "t"),
					m.getImportedKeys(null, "jdbc", "t"), m.getIndexInfo(null, "jdbc", "t", false, true),
				};
				for (ResultSet r : lists) System.out.print(" " + r.next());
				System.out.println(" " + c.getSchema());
			}
		}
		c.setAutoCommit(true);
	}
}
