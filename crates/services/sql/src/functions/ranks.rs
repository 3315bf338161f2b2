//! Functions of a row's place among the rows of `OVER`. The operators of a `SELECT` that ends compute them.

use super::FunctionBody::OfRowsInOrder;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum RankFunction {
    RowNumber,
    Rank,
    DenseRank,
    Tile,
    Lag,
    Lead,
    First,
    Last,
}

functions! {
    "ROW_NUMBER" "-> BIGINT" "Numbers the rows from 1." "ROW_NUMBER() OVER (ORDER BY x)" => "2, 4, 1, 3", OfRowsInOrder(RankFunction::RowNumber);
    "RANK" "-> BIGINT" "Gives equal rows the number of the first of them." "RANK() OVER (ORDER BY x)" => "2, 4, 1, 2",
        OfRowsInOrder(RankFunction::Rank);
    "DENSE_RANK" "-> BIGINT" "Like `RANK`, without gaps." "DENSE_RANK() OVER (ORDER BY x)" => "2, 3, 1, 2", OfRowsInOrder(RankFunction::DenseRank);
    "NTILE" "const INT -> BIGINT" "Divides the rows into n parts, and returns the number of the part."
        "NTILE(2) OVER (ORDER BY x)" => "1, 2, 1, 2", OfRowsInOrder(RankFunction::Tile);
    "LAG" "T, [INT], [T] -> T" "Returns the value of the previous row, or of the nth previous row. Without such a row, it returns the third argument."
        "LAG(x, 1, 0) OVER ()" => "0, 3, null, 1", OfRowsInOrder(RankFunction::Lag);
    "LEAD" "T, [INT], [T] -> T" "Like `LAG`, for the following rows." "LEAD(x) OVER ()" => "null, 1, 3, null", OfRowsInOrder(RankFunction::Lead);
    "FIRST_VALUE" "T -> T" "Returns the value of the first row of the frame." "FIRST_VALUE(x) OVER (ORDER BY x)" => "1, 1, 1, 1",
        OfRowsInOrder(RankFunction::First);
    "LAST_VALUE" "T -> T" "Returns the value of the last row of the frame." "LAST_VALUE(x) OVER ()" => "3, 3, 3, 3", OfRowsInOrder(RankFunction::Last);
}
