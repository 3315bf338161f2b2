//! Finds the parts of an expression through which `NOW()` can change its value.

use crate::error::Checked;
use crate::expression::{Expression, Operator};
use crate::syntax::tree::{Arithmetic, Comparison};
use crate::types::SqlType;
use crate::view::operators::ClockWatch;
use ottla_connector::Value;

/// The functions whose result never falls while an argument rises, each with the position of that argument. None stands for any.
const RISING: [(&str, Option<usize>); 27] = [
    ("ADD_MONTHS", Some(0)),
    ("AGE", None),
    ("AT_TIME_ZONE", Some(0)),
    ("CEIL", None),
    ("COALESCE", None),
    ("CONVERT_TZ", Some(0)),
    ("DATE", None),
    ("DATEADD", Some(2)),
    ("DATESUB", Some(2)),
    ("DATE_BIN", Some(1)),
    ("DATE_TRUNC", Some(1)),
    ("FLOOR", None),
    ("FROM_DAYS", None),
    ("FROM_TIME_ZONE", Some(0)),
    ("FROM_UNIXTIME", None),
    ("GREATEST", None),
    ("LEAST", None),
    ("ROUND", Some(0)),
    ("ROUND_AWAY", None),
    ("ROUND_EVEN", None),
    ("TIMESTAMPADD", Some(2)),
    ("TIMESTAMPSUB", Some(2)),
    ("TO_TIMESTAMP", Some(0)),
    ("TRUNC", Some(0)),
    ("UNIX_DATE", None),
    ("UNIX_TIMESTAMP", None),
    ("DATE_PART", Some(1)),
];

/// The functions whose result stays the same for a while.
const COARSE: [&str; 4] = ["DATE", "DATE_BIN", "DATE_TRUNC", "UNIX_DATE"];

/// The one direction in which a value moves as time passes. A negative factor turns it around, which only warnings depend on.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Trend {
    Rising,
    Falling,
}

impl Expression {
    pub(super) fn reads_now(&self) -> bool {
        self.find(&|part| part.operator == Operator::Now).is_some()
    }

    /// Returns the one operand that depends on the time, with its position.
    fn timed_operand(&self) -> Option<(usize, &Expression)> {
        let mut timed = self.operands.iter().enumerate().filter(|(_, operand)| operand.reads_now());
        timed.next().filter(|_| timed.next().is_none())
    }

    fn trend(&self) -> Option<Trend> {
        if self.operator == Operator::Now {
            return Some(Trend::Rising);
        }
        let (at, timed) = self.timed_operand()?;
        let is_turned = match &self.operator {
            Operator::Arithmetic(Arithmetic::Add | Arithmetic::Multiply) if !self.of.is_text() => false,
            Operator::Arithmetic(Arithmetic::Subtract) => at == 1,
            Operator::Arithmetic(Arithmetic::Divide) if at == 0 => false,
            Operator::Negate => true,
            Operator::Cast if self.of.is_number() || self.of.is_timestamp() => false,
            Operator::Cast if matches!(self.of, SqlType::Date | SqlType::Interval) => false,
            Operator::Call(site) => {
                let name = site.function.name;
                RISING.iter().find(|(own, position)| *own == name && position.is_none_or(|own| own == at))?;
                let is_epoch = |unit: &Value| unit.as_str().is_some_and(|unit| unit.eq_ignore_ascii_case("epoch"));
                (name != "DATE_PART" || self.operands[0].constant().is_some_and(is_epoch))
                    .then_some(name == "AGE" && at == 1)?
            }
            _ => return None,
        };
        Some(if (timed.trend()? == Trend::Rising) == is_turned { Trend::Falling } else { Trend::Rising })
    }

    /// Returns the comparisons that decide this one, none of which is an equality.
    fn inequalities(&self) -> Vec<Expression> {
        use Comparison::{Equal, GreaterOrEqual, LessOrEqual, NotEqual};
        let pairs = match self.operator {
            Operator::Between => vec![(GreaterOrEqual, 1), (LessOrEqual, 2)],
            Operator::Comparison(Equal | NotEqual) => vec![(GreaterOrEqual, 1), (LessOrEqual, 1)],
            Operator::Comparison(comparison) => vec![(comparison, 1)],
            _ => Vec::new(),
        };
        let compared = |(comparison, other): (Comparison, usize)| Expression {
            operator: Operator::Comparison(comparison),
            operands: vec![self.operands[0].clone(), self.operands[other].clone()],
            of: SqlType::Boolean,
            span: self.span,
        };
        pairs.into_iter().map(compared).filter(Expression::reads_now).collect()
    }

    /// Returns whether an inequality turns false as time passes, or None if it may change more than once.
    fn turns_false(&self) -> Option<bool> {
        let (at, timed) = self.timed_operand().filter(|_| self.find(&is_parameter).is_none())?;
        let is_less = matches!(self.operator, Operator::Comparison(Comparison::Less | Comparison::LessOrEqual));
        Some(((timed.trend()? == Trend::Rising) == (at == 0)) == is_less)
    }

    /// Returns whether each row fails this condition from some time on.
    pub(super) fn expires(&self) -> bool {
        let is_negated = self.operator == Operator::Comparison(Comparison::NotEqual);
        !is_negated && self.inequalities().iter().any(|inequality| inequality.turns_false() == Some(true))
    }
}

pub(super) fn is_parameter(part: &Expression) -> bool {
    matches!(part.operator, Operator::Parameter(_))
}

/// Adds what has to be watched for an expression. It fails if the value of the expression can change at any moment.
pub(super) fn watch(expression: &Expression, watched: &mut ClockWatch) -> Checked<()> {
    if !expression.reads_now() {
        return Ok(());
    }
    let inequalities = expression.inequalities();
    let is_coarse = expression.operator == Operator::Cast && expression.of == SqlType::Date
        || expression.site().is_some_and(|site| COARSE.contains(&site.function.name));
    let is_of_row = |part: &Expression| part.column().is_some() || is_parameter(part);
    if !inequalities.is_empty() && inequalities.iter().all(|inequality| inequality.turns_false().is_some()) {
        watched.comparisons.extend(inequalities);
    } else if is_coarse && expression.trend().is_some() && expression.find(&is_of_row).is_none() {
        watched.periods.push(expression.clone());
    } else if expression.operator == Operator::Now {
        return Err(expression.span.error(
            "in a view, NOW() must be compared with a value of the row, because all rows would change at every moment otherwise; to show the time, use CURRENT_DATE or DATE_TRUNC('minute', NOW())",
        ));
    } else {
        expression.operands.iter().try_for_each(|operand| watch(operand, watched))?;
    }
    Ok(())
}
