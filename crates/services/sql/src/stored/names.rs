//! The name of a query's connector: `sql-`, the name of its result in small letters, and eight hexadecimal digits.

/// The most characters of a relation's name in that of its query. The names of internal topics are longer still.
const NAME_CHARS_MAX: usize = 100;

/// Returns what stands before the digits.
pub(crate) fn connector_prefix(result: &str) -> String {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    format!("sql-{}-", String::from_iter(result.chars().map(plain).take(NAME_CHARS_MAX)))
}

/// Returns whether a connector has the name of a query that writes this stream, table or view.
pub fn is_connector_of(connector: &str, result: &str) -> bool {
    let digits = connector.strip_prefix(&connector_prefix(result));
    digits.is_some_and(|digits| digits.len() == 8 && digits.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn result_fits_only_the_connectors_of_its_whole_name() {
        let fits = |result| super::is_connector_of("sql-best-ten-21ae33a1", result);

        assert_eq!(["best_ten", "BEST_TEN", "best", "best_ten_21ae33a1"].map(fits), [true, true, false, false]);
    }
}
