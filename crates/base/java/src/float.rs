//! `Double.toString` and `Float.toString`.

use std::fmt::{Debug, UpperExp};

/// Returns the shortest digits that identify the number, at least two, with an exponent outside of 0.001 to 10 million.
pub fn text<F: Copy + Into<f64> + Debug + UpperExp>(number: F) -> String {
    let size = number.into().abs();
    if size == 0.0 || (1e-3..1e7).contains(&size) || !size.is_finite() {
        return format!("{number:?}").replace("inf", "Infinity");
    }
    let shortest = format!("{number:E}");
    if shortest.contains('.') { shortest } else { format!("{number:.1E}") }
}

#[cfg(test)]
mod tests {
    use super::text;

    #[test]
    fn numbers_look_as_java_prints_them() {
        let doubles = "0.0 -2.5 0.001 9999999.0 1.0E7 2.048E7 -1.25E-4 4.9E-324 NaN Infinity -Infinity";
        for java in doubles.split(' ') {
            assert_eq!(text(java.parse::<f64>().unwrap()), java);
        }
        assert_eq!([0.1, 1e10, f32::from_bits(1)].map(text), ["0.1", "1.0E10", "1.4E-45"]);
    }
}
