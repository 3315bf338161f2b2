//! Random queries over two streams and a table.

use std::cell::Cell;

/// Writes queries from a seed. Each has the integer columns `k`, `x` and `y`.
pub(super) struct QueryWriter {
    state: Cell<u64>,
    aliases: Cell<usize>,
}

impl QueryWriter {
    pub(super) fn new(seed: u64) -> QueryWriter {
        QueryWriter { state: seed.into(), aliases: 0.into() }
    }

    pub(super) fn below(&self, end: usize) -> usize {
        self.state
            .set(self.state.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407));
        (self.state.get() >> 33) as usize % end
    }

    pub(super) fn one_of<'a>(&self, all: &[&'a str]) -> &'a str {
        all[self.below(all.len())]
    }

    /// Returns two streams and a table with replaced rows. Their values are small, and often null.
    pub(super) fn records(&self) -> String {
        let cell = || self.one_of(&["NULL", "0", "1", "1", "2", "2", "3"]);
        let rows = |count| {
            Vec::from_iter((0..count).map(|_| format!("({}, {}, {})", self.below(4), cell(), cell()))).join(", ")
        };
        format!(
            "CREATE STREAM a (k INT KEY, x INT, y BIGINT) WITH (FORMAT='JSON'); INSERT INTO a VALUES {};
             CREATE STREAM b (k INT KEY, x INT, y INT) WITH (FORMAT='JSON'); INSERT INTO b VALUES {};
             CREATE TABLE t (k INT PRIMARY KEY, x INT, y INT) WITH (FORMAT='JSON'); INSERT INTO t VALUES {}",
            rows(5),
            rows(3),
            rows(6)
        )
    }

    fn column(&self, sources: &[String]) -> String {
        format!("{}.{}", sources[self.below(sources.len())], self.one_of(&["k", "k", "x", "y"]))
    }

    fn number(&self, sources: &[String]) -> String {
        let column = self.column(sources);
        match self.below(12) {
            0 => format!("6 / {column}"),
            1 => format!("COALESCE({column}, 1)"),
            2 => format!("{column} + 1"),
            3 => format!("CASE WHEN {column} IS NULL THEN 2 ELSE {} END", self.column(sources)),
            _ => column,
        }
    }

    fn condition(&self, sources: &[String], depth: usize) -> String {
        let number = self.number(sources);
        let inner = || self.condition(sources, depth - 1);
        match self.below(if depth == 0 { 8 } else { 15 }) {
            0..=2 => format!("{number} = {}", self.number(sources)),
            3 | 4 => {
                format!("{number} {} {}", self.one_of(&["=", "<>", ">", "<="]), self.one_of(&["0", "1", "2", "1 + 1"]))
            }
            5 => format!(
                "{number} {}",
                self.one_of(&["IS NULL", "IS NOT NULL", "IS DISTINCT FROM 1", "BETWEEN 1 AND 2"])
            ),
            6 => format!("{number} {}", self.one_of(&["IN (2, 0, 1)", "NOT IN (3, 1)", "NOT IN (1, NULL)"])),
            7 => self.clock_condition(&self.column(sources)),
            8 | 12 => format!("{} AND {}", inner(), inner()),
            9 => format!("NOT ({})", inner()),
            10 => format!("({0} AND {1} OR {2} AND {0})", inner(), inner(), inner()),
            11 => format!("({} OR {})", inner(), inner()),
            _ => self.subquery(sources, depth - 1),
        }
    }

    /// The column counts seconds since 1970.
    fn clock_condition(&self, column: &str) -> String {
        let time = format!("FROM_UNIXTIME({column} * 1000)");
        match self.below(6) {
            0 => format!("{time} BETWEEN NOW() - INTERVAL '2 seconds' AND NOW()"),
            1 => format!("NOW() - {time} {} INTERVAL '2 seconds'", self.one_of(&[">", "<=", "<>"])),
            2 => format!("{time} = DATE_TRUNC('second', NOW())"),
            3 => format!("{column} = UNIX_TIMESTAMP(DATE_TRUNC('second', NOW())) / 1000 % 4"),
            _ => format!("{time} {} NOW() - INTERVAL '3 seconds'", self.one_of(&[">", ">=", "<"])),
        }
    }

    fn aggregate(&self, value: &str) -> String {
        match self.below(6) {
            0 => format!("CAST(LEAST(SUM(CASE WHEN {value} = 3 THEN 1e18 ELSE {value} END), 100e0) AS BIGINT)"),
            // A view and a SELECT may differ in a double's last digits, which would decide a tie. The exact result's
            // denominator is at most the square of the row count, so with this addend a tie takes thousands of rows.
            1 => format!(
                "CAST(ROUND(1000 * {}({value}) + 0.1234567) AS BIGINT)",
                self.one_of(&["AVG", "VAR_POP", "MEDIAN"])
            ),
            2 => format!("{}(DISTINCT {value})", self.one_of(&["COUNT", "SUM"])),
            _ => format!("{}({value})", self.one_of(&["MAX", "MIN", "SUM", "MODE"])),
        }
    }

    /// Returns a query whose rows depend on the order of its source.
    fn ordered_query(&self) -> String {
        let from = self.one_of(&["a", "t", "(SELECT a.k, t.x, a.y FROM a LEFT JOIN t AS OF NOW ON a.k = t.k)"]);
        match self.below(5) {
            0 => format!("SELECT k, LATEST_BY_OFFSET(x) AS x, EARLIEST_BY_OFFSET(y, 2)[2] AS y FROM {from} GROUP BY k"),
            1 => format!("SELECT x AS k, MAX_BY(k, y) AS x, ARRAY_AGG(k)[2] AS y FROM {from} GROUP BY x"),
            2 => format!("SELECT k, x, LAG(y) OVER (PARTITION BY x) AS y FROM {from}"),
            3 => format!("SELECT * FROM (SELECT k, x, y FROM {from} ORDER BY x DESC LIMIT 3 OFFSET {})", self.below(2)),
            _ => format!(
                "SELECT * FROM (SELECT k, x, ROW_NUMBER() OVER (PARTITION BY x ORDER BY y) AS y FROM {from}) WHERE y {}",
                self.one_of(&["= 1", "<= 2"])
            ),
        }
    }

    fn subquery(&self, outer: &[String], depth: usize) -> String {
        let (from, own) = self.source(0);
        let own = [own];
        let rest = format!("FROM {from} WHERE {}", self.condition(&[&outer[..1], &own].concat(), depth));
        let (wanted, member) = (self.column(outer), self.column(&own));
        match self.below(4) {
            0 => format!("{} (SELECT 1 {rest})", self.one_of(&["EXISTS", "NOT EXISTS"])),
            1 => format!("{wanted} {} (SELECT {member} {rest})", self.one_of(&["IN", "NOT IN", "> ANY", "<= ALL"])),
            2 => format!("{wanted} = (SELECT {}({member}) {rest})", self.one_of(&["COUNT", "MAX", "SUM"])),
            _ => format!("{wanted} >= (SELECT {member} {rest} ORDER BY 1 LIMIT 1)"),
        }
    }

    /// Returns a source and its alias.
    fn source(&self, depth: usize) -> (String, String) {
        let alias = format!("s{}", self.aliases.replace(self.aliases.get() + 1));
        let rows = match self.below(if depth == 0 { 4 } else { 7 }) {
            at @ 0..4 => ["a", "b", "t AS OF NOW", "(SELECT k, x, ROWOFFSET AS y FROM a)"][at].to_owned(),
            _ => format!("({})", self.query(depth - 1)),
        };
        (format!("{rows} {alias}"), alias)
    }

    /// Returns groups over joins by equal values. Their aggregates read one source, which a view may therefore group first.
    pub(super) fn grouped_join(&self) -> String {
        let (mut from, first) = self.source(0);
        let mut sources = vec![first];
        for _ in 0..=self.below(2) {
            let (source, alias) = self.source(0);
            let own = std::slice::from_ref(&alias);
            let further = format!(" AND {}", self.condition(own, 0));
            let kind = self.one_of(&["INNER", "INNER", "INNER", "LEFT", "RIGHT"]);
            from += &format!(" {kind} JOIN {source} ON {} = {}", self.column(&sources), self.column(own));
            from += self.one_of(&["", "", &further]);
            sources.push(alias);
        }
        let counted = std::slice::from_ref(&sources[self.below(2 * sources.len()).saturating_sub(sources.len())]);
        let [k, x, y] = [self.number(&sources), self.number(counted), self.number(counted)];
        let count = format!("COUNT({})", self.one_of(&["*", &x]));
        let rest = format!("{count} AS x, {} AS y FROM {from}", self.aggregate(&y));
        match self.below(4) {
            0 => format!("SELECT 1 AS k, {rest}"),
            1 => format!("SELECT {k} AS k, {rest} GROUP BY 1, {} HAVING 6 / (COUNT(*) - 1) > 0", self.number(&sources)),
            _ => format!("SELECT {k} AS k, {rest} GROUP BY 1"),
        }
    }

    /// Returns a join that confines a value of one side between two of the other side.
    pub(super) fn band_join(&self) -> String {
        let [(left, first), (right, second)] = [(); 2].map(|()| self.source(0));
        let mut sources = [first, second];
        sources.rotate_left(self.below(2));
        let value = self.number(&sources[..1]);
        let [lower, upper] = [(); 2].map(|()| self.number(&sources[1..]));
        let band = match self.below(3) {
            0 => format!("{value} {} {lower} AND {upper} + 0.5 > {value}", self.one_of(&[">", ">="])),
            _ => format!("{value} BETWEEN {lower} AND {upper}"),
        };
        let further = format!(" AND {} = {}", self.column(&sources[..1]), self.column(&sources[1..]));
        let kind = self.one_of(&["INNER", "INNER", "LEFT", "RIGHT", "FULL"]);
        let [k, x, y] = [(); 3].map(|()| self.column(&sources));
        format!(
            "SELECT {k} AS k, {x} AS x, {y} AS y FROM {left} {kind} JOIN {right} ON {band}{}",
            self.one_of(&["", &further])
        )
    }

    pub(super) fn query(&self, depth: usize) -> String {
        let (mut from, first) = self.source(depth);
        let mut sources = vec![first];
        for _ in 0..self.below(depth + 2) {
            let (source, alias) = self.source(depth);
            sources.push(alias);
            from += &match self.one_of(&["CROSS", "CROSS", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"]) {
                "CROSS" => format!(" CROSS JOIN {source}"),
                kind => format!(" {kind} JOIN {source} ON {}", self.condition(&sources, 1)),
            };
        }
        let tests = Vec::from_iter((0..self.below(3)).map(|_| format!(" AND {}", self.condition(&sources, 1))));
        let rest = format!("FROM {from} WHERE TRUE{}", tests.concat());
        let [k, x, y] = [(); 3].map(|()| self.number(&sources));
        let plain = format!("{k} AS k, {x} AS x, {y} AS y {rest}");
        match self.below(15) {
            0 | 9 => format!("SELECT {k} AS k, COUNT({x}) AS x, {} AS y {rest} GROUP BY 1", self.aggregate(&y)),
            10 => self.ordered_query(),
            1 => format!("SELECT {k} AS k, {x} AS x, COUNT(*) AS y {rest} GROUP BY {k}, ROLLUP ({x})"),
            2 => format!("SELECT COUNT(*) AS k, MIN({x}) AS x, 1 AS y {rest}"),
            3 => format!("SELECT {k} AS k, {x} AS x, RANK() OVER (PARTITION BY {k} ORDER BY {y}) AS y {rest}"),
            4 => format!("SELECT DISTINCT {plain}"),
            5 => format!("SELECT DISTINCT ON (k) {plain} ORDER BY 1, 2, 3"),
            6 => format!("SELECT * FROM (SELECT {plain} ORDER BY 1, 2, 3{})", self.one_of(&["", " LIMIT 3"])),
            7 => format!(
                "SELECT {plain} {} SELECT k, x, y FROM {}",
                self.one_of(&["UNION ALL", "UNION", "EXCEPT", "INTERSECT"]),
                self.one_of(&["b", "t AS OF NOW"])
            ),
            8 => format!("SELECT {k} AS k, {x} AS x, EXPLODE(ARRAY[0, {y}]) AS y {rest}"),
            _ => format!("SELECT {plain}"),
        }
    }
}
