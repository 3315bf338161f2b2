//! The functions of the dialect. One that the table lacks is refused, because its result may differ from that of PostgreSQL.

use crate::error::{Checked, ErrorClass, Span, SqlError};
use crate::expression::binder::{Binder, constant};
use crate::expression::coercions::text_literal;
use crate::expression::{Expression, Operator};
use crate::functions::SqlFunction;
use crate::syntax::named_call;
use crate::syntax::tree::{Arithmetic, Identifier, SortOrder, Term, TermForm};
use crate::types::SqlType;
use crate::types::postgres::PgType;
use ottla_connector::Value;

const ROUNDED_DIGITS_MAX: u32 = 500;

/// How a function of PostgreSQL is computed.
#[derive(Clone, Copy)]
enum CallRule {
    /// By the usual function with its name.
    Same,
    As(&'static str),
    /// By a function of doubles. PostgreSQL would compute a `numeric` with more digits, so that is refused.
    Float(&'static str),
    /// By one function for doubles and integers, which give a double, and by another one for exact numbers.
    Rounding([&'static str; 2]),
    /// The first argument goes through the second function.
    Through([&'static str; 2]),
    /// The usual result is cast.
    Typed(&'static str, &'static SqlType),
    Mean,
    /// An aggregate whose result shows the order of its values.
    Collecting,
    Concat,
    Pattern,
    Series,
    Subscripts,
    LowerBound,
    /// Its argument, which the parser has supplied.
    Variable,
    /// It tells about something that never exists here.
    Text(Option<&'static str>),
    True,
    Schemas,
    /// The name of a type. No type has a modifier here.
    TypeName,
    /// The number of a type, or null.
    TypeNumber,
    /// Clients have it in queries of tables that are always empty here. It fails for any row, and a query of a topic cannot have it.
    OfEmptyTables,
}

use CallRule::{As, Float, Rounding, Same, Text, Through, Typed};

const VERSION: &str = concat!("PostgreSQL 9.4.0 (Ottla ", env!("CARGO_PKG_VERSION"), ")");

const EXTENSION_TYPES: [&str; 6] = ["hstore", "citext", "ltree", "vector", "geometry", "geography"];

/// Names with spaces between them, each list with its rule. The parser writes some of them for operators.
const FUNCTIONS: [(&str, CallRule); 50] = [
    ("count sum min max bool_and bool_or every percentile_cont percentile_disc mode grouping corr", Same),
    (
        "stddev stddev_samp stddev_pop variance var_samp var_pop row_number rank dense_rank ntile lag lead first_value last_value",
        Same,
    ),
    ("abs mod pi sin cos tan atan atan2 degrees radians random coalesce nullif greatest least", Same),
    ("length char_length character_length octet_length btrim ltrim rtrim left right repeat reverse", Same),
    ("split_part strpos starts_with ascii md5 quote_ident parse_ident posix_zone", Same),
    ("now date_trunc date_bin date make_date age to_char to_date to_timestamp", Same),
    ("array_length cardinality array_position array_cat unnest equals_any series", Same),
    (
        "jsonb_array_length jsonb_array_elements jsonb_array_elements_text jsonb_each jsonb_each_text jsonb_object_keys",
        Same,
    ),
    ("replace", As("REPLACE_PART")),
    ("lpad", As("PAD_START")),
    ("rpad", As("PAD_END")),
    ("string_to_array", As("SPLIT_TEXT")),
    ("array_to_string", As("JOIN_TEXTS")),
    ("string_agg array_agg", CallRule::Collecting),
    ("trim", As("BTRIM")),
    ("lower lcase", As("LOWER_ASCII")),
    ("upper", As("UPPER_ASCII")),
    ("initcap", As("INITCAP_ASCII")),
    ("substring substr", As("SUBSTRING_FROM")),
    ("array_upper", As("ARRAY_LENGTH")),
    ("array_lower", CallRule::LowerBound),
    ("sqrt", Float("SQRT")),
    ("exp", Float("EXP")),
    ("ln", Float("LN")),
    ("log log10", Float("LOG10")),
    ("power pow", Float("POWER")),
    ("round", Rounding(["ROUND_EVEN", "ROUND_AWAY"])),
    ("ceil ceiling", Rounding(["CEIL", "CEIL"])),
    ("floor", Rounding(["FLOOR", "FLOOR"])),
    ("trunc", Rounding(["TRUNC", "TRUNC"])),
    ("sign", Rounding(["SIGN", "SIGN"])),
    ("extract", Typed("DATE_PART", &SqlType::Numeric)),
    ("date_part", Typed("DATE_PART", &SqlType::Double)),
    ("timezone", Through(["TIMEZONE", "POSIX_ZONE"])),
    ("avg", CallRule::Mean),
    ("concat concat_ws", CallRule::Concat),
    ("regexp_like regexp_replace", CallRule::Pattern),
    ("generate_series", CallRule::Series),
    ("generate_subscripts", CallRule::Subscripts),
    (
        "current_setting current_user session_user current_role user current_catalog current_database current_schema",
        CallRule::Variable,
    ),
    ("format_type", CallRule::TypeName),
    ("to_regtype", CallRule::TypeNumber),
    ("version", Text(Some(VERSION))),
    ("pg_get_userbyid", Text(Some("ottla"))),
    ("pg_encoding_to_char", Text(Some("UTF8"))),
    ("pg_get_expr pg_get_constraintdef pg_get_indexdef obj_description col_description shobj_description", Text(None)),
    ("pg_table_is_visible pg_type_is_visible pg_collation_is_visible", CallRule::True),
    ("current_schemas", CallRule::Schemas),
    ("to_jsonb", As("PG_JSON")),
    ("json_build_object", CallRule::OfEmptyTables),
];

impl Binder<'_> {
    pub(super) fn postgres_call(&mut self, name: &Identifier, term: &Term) -> Checked<Expression> {
        let (terms, span) = (&term.operands[..], term.span);
        let known =
            FUNCTIONS.iter().find(|(names, _)| names.split(' ').any(|own| own.eq_ignore_ascii_case(&name.typed)));
        let unknown = || name.span.error(format!("the function {name} is not supported in the dialect postgresql"));
        let known = known.filter(|(_, rule)| !(matches!(rule, CallRule::OfEmptyTables) && self.rules.reads_topics));
        let (_, rule) = known.ok_or_else(|| unknown().of_class(ErrorClass::UnknownFunction))?;
        if matches!(term.form, TermForm::Aggregate(..)) && !matches!(rule, Same | CallRule::Mean | CallRule::Collecting)
        {
            return Err(span.error(format!("{name} is no aggregate, so it has no DISTINCT, ORDER BY or FILTER")));
        }
        let text = |text: &str| constant(Value::String(text.to_owned()), span);
        match (*rule, terms) {
            (Same, _) => self.usual_call(&name.typed, term),
            (As(own), _) => self.usual_call(own, term),
            (Typed(own, of), _) => Ok(self.usual_call(own, term)?.cast_to(of)),
            (Float(own), _) => self.float_call(own, term),
            (Rounding([_, "ROUND_AWAY"]), [number, digits]) => self.rounded_to(number, digits),
            (Rounding(functions), [number]) => self.rounded(functions, number),
            (CallRule::TypeName, [first, _]) => {
                self.call(&spelled("FORMAT_TYPE", span), std::slice::from_ref(first), span)
            }
            (Through([own, inner]), [first, second]) => {
                self.call(&spelled(own, span), &[named_call(inner, first), second.clone()], span)
            }
            (CallRule::Mean, _) => self.mean(term),
            (CallRule::Collecting, _) => self.collected(name, term),
            (CallRule::TypeNumber, [name]) => self.type_number(name, span),
            (CallRule::Concat, _) => self.concat(name, term),
            (CallRule::Pattern, [_, _, ..]) => self.pattern_call(name, term),
            (CallRule::Series, _) => {
                let items = self.usual_call("SERIES", term)?;
                self.built_in("EXPLODE", vec![items], span)
            }
            (CallRule::Subscripts, [_, _]) => {
                let bounds = vec![constant(Value::Int32(1), span), self.usual_call("ARRAY_LENGTH", term)?];
                self.built_in("EXPLODE", vec![self.built_in("SERIES", bounds, span)?], span)
            }
            (CallRule::OfEmptyTables, _) => {
                let refusal = text(&format!("the function {name} is not supported in the dialect postgresql"));
                let never_null = self.concat(&spelled("CONCAT", span), term)?;
                self.built_in("REFUSE_VALUE", vec![never_null, refusal], span)
            }
            (CallRule::LowerBound, _) => {
                let length = self.usual_call("ARRAY_LENGTH", term)?;
                self.built_in("SIGN", vec![length], span)
            }
            (CallRule::Variable, [value]) => self.bind(value),
            (Text(value), _) => {
                Ok(value.map_or(Expression::leaf(Operator::Constant(Value::Null), SqlType::String, span), text))
            }
            (CallRule::True, _) => Ok(constant(Value::Boolean(true), span)),
            (CallRule::Schemas, [Term { form: TermForm::Literal(Value::Boolean(has_implied)), .. }]) => {
                let names = ["pg_catalog", "public"].into_iter().skip(usize::from(!has_implied));
                Ok(Expression {
                    operator: Operator::Array,
                    operands: names.map(text).collect(),
                    of: SqlType::array(SqlType::String),
                    span,
                })
            }
            _ => Err(span.unsupported(format!("{name} with these arguments"))),
        }
    }

    fn usual_call(&mut self, function: &str, term: &Term) -> Checked<Expression> {
        match &term.form {
            TermForm::Aggregate(_, clauses) => self.aggregate(&spelled(function, term.span), clauses, term),
            _ => self.call(&spelled(function, term.span), &term.operands, term.span),
        }
    }

    /// In PostgreSQL, a sum of `bigint` never overflows, and the statistics of exact numbers are exact.
    pub(in crate::expression) fn postgres_aggregated(
        &self,
        function: &SqlFunction,
        arguments: &mut [Expression],
    ) -> Checked<()> {
        match (function.name, arguments) {
            _ if !self.is_postgres() => {}
            ("SUM", [number]) if number.of == SqlType::BigInt => *number = number.clone().cast_to(&SqlType::Numeric),
            ("STDDEV_SAMPLE" | "STDDEV_POP" | "VAR_SAMP" | "VAR_POP", [number]) if number.of != SqlType::Double => {
                return Err(exact_refusal(number.span));
            }
            _ => {}
        }
        Ok(())
    }

    fn mean(&mut self, term: &Term) -> Checked<Expression> {
        let sum = self.usual_call("SUM", term)?;
        let is_distinct = matches!(&term.form, TermForm::Aggregate(_, clauses) if clauses.is_distinct);
        // A sum is null without values, which it learns from this count.
        let count = sum
            .find(&|it| it.site().is_some_and(|site| site.function.name == "COUNT"))
            .filter(|_| !is_distinct && sum.of.is_number());
        let count = count.ok_or_else(|| term.span.unsupported("this kind of avg"))?.clone();
        let of = if sum.of == SqlType::Double { SqlType::Double } else { SqlType::Numeric };
        let quotient = Expression {
            operator: Operator::Arithmetic(Arithmetic::Divide),
            operands: vec![sum, count],
            of,
            span: term.span,
        };
        self.postgres_arithmetic(Arithmetic::Divide, quotient)
    }

    /// PostgreSQL sorts the values to find the distinct ones.
    fn collected(&mut self, name: &Identifier, term: &Term) -> Checked<Expression> {
        let mut sorted = term.clone();
        if let (TermForm::Aggregate(_, clauses), Some(value)) = (&mut sorted.form, term.operands.first())
            && clauses.is_distinct
            && clauses.order.is_empty()
        {
            clauses.order.push(SortOrder { is_descending: false, has_nulls_first: false });
            sorted.operands.insert(term.operands.len() - usize::from(clauses.has_filter), value.clone());
        }
        self.usual_call(&name.typed, &sorted)
    }

    /// Drivers ask for the types of extensions, of which none exists. PostgreSQL itself has more types than `pg_type` has here.
    fn type_number(&mut self, name: &Term, span: Span) -> Checked<Expression> {
        let name = self.bind(name)?;
        let number = match text_literal(&name) {
            Some(text) if let Some(of) = PgType::all().find(|of| of.name() == text || of.shown() == text) => {
                Value::Int64(of.oid().into())
            }
            Some(text) if EXTENSION_TYPES.contains(&text) => Value::Null,
            // A statement is described before its parameters have values.
            None if name.find(&|it| it.column().is_some() || text_literal(it).is_some()).is_none() => Value::Null,
            _ => return Err(name.span.unsupported("to_regtype with this name")),
        };
        self.built_in("AS_VALUE", vec![Expression::leaf(Operator::Constant(number), SqlType::BigInt, span)], span)
    }

    fn float_call(&mut self, function: &str, term: &Term) -> Checked<Expression> {
        let arguments = self.arguments(SqlFunction::built_in(function), &term.operands)?;
        let is_exact = |it: &Expression| matches!(it.of, SqlType::Decimal { .. }) || it.of.has_any_scale();
        if arguments.iter().any(is_exact) && arguments.iter().all(|it| it.of != SqlType::Double) {
            return Err(exact_refusal(term.span));
        }
        self.built_in("FINITE", vec![self.built_in(function, arguments, term.span)?], term.span)
    }

    fn rounded(&mut self, [of_doubles, of_exact]: [&str; 2], number: &Term) -> Checked<Expression> {
        let number = self.bind(number)?;
        let is_exact = matches!(number.of, SqlType::Decimal { .. }) || number.of.has_any_scale();
        let (function, of) = if is_exact { (of_exact, SqlType::Numeric) } else { (of_doubles, SqlType::Double) };
        let span = number.span;
        let number = if number.of.is_number() || number.of == SqlType::Null { number.cast_to(&of) } else { number };
        Ok(self.built_in(function, vec![number], span)?.cast_to(&of))
    }

    fn rounded_to(&mut self, number: &Term, digits: &Term) -> Checked<Expression> {
        let number = self.bind(number)?;
        let scale = self.bind(digits)?.constant().and_then(Value::as_i64).and_then(|it| u32::try_from(it).ok());
        let scale = scale
            .filter(|it| *it <= ROUNDED_DIGITS_MAX)
            .ok_or_else(|| digits.span.unsupported("round to digits other than a literal from 0 to 500"))?;
        if number.of == SqlType::Double || !number.of.is_number() {
            return Err(number
                .span
                .error("round with digits takes a numeric; cast this with ::numeric")
                .of_class(ErrorClass::UnknownFunction));
        }
        Ok(number.cast_to(&SqlType::decimal(ROUNDED_DIGITS_MAX, scale)))
    }

    fn concat(&mut self, name: &Identifier, term: &Term) -> Checked<Expression> {
        let mut texts = Vec::new();
        for part in &term.operands {
            let part = self.bind(part)?;
            texts.push(if part.of == SqlType::String {
                part
            } else {
                self.built_in("PG_TEXT", vec![part], term.span)?
            });
        }
        self.built_in(&name.typed.to_ascii_uppercase(), texts, term.span)
    }

    fn pattern_call(&mut self, name: &Identifier, term: &Term) -> Checked<Expression> {
        let function = SqlFunction::built_in(&name.typed.to_ascii_uppercase());
        let mut arguments = self.arguments(function, &term.operands)?;
        if function.name == "REGEXP_REPLACE" {
            if text_literal(&arguments[1]).is_none_or(may_match_other_part) {
                let feature = "regexp_replace with a pattern that is no literal, has |, or has a repeated group or a lazy quantifier beside another quantifier";
                return Err(arguments[1].span.unsupported(feature));
            }
            arguments.extend((arguments.len() == 3).then(|| constant(Value::String(String::new()), term.span)));
        }
        let mut pattern = vec![arguments[1].clone()];
        // The usual flag `i` would also ignore the case of letters outside of ASCII.
        if let Some(flags) = arguments.get_mut(if function.name == "REGEXP_REPLACE" { 3 } else { 2 }) {
            let letters = text_literal(flags).ok_or_else(|| flags.span.unsupported("a flag that is no literal"))?;
            let others = constant(Value::String(letters.replace('i', "")), flags.span);
            pattern.push(std::mem::replace(flags, others));
        }
        arguments[1] = self.built_in("POSIX_PATTERN", pattern, arguments[1].span)?;
        self.applied(function, arguments, term.span)
    }
}

/// PostgreSQL takes the longest match, and Java the first. Both are the same if only single characters are repeated greedily,
/// or if a pattern has only one quantifier.
fn may_match_other_part(pattern: &str) -> bool {
    let count = |parts: [&str; 4]| parts.iter().map(|part| pattern.matches(part).count()).sum::<usize>();
    let lazy = count(["*?", "+?", "??", "}?"]);
    let has_several = count(["*", "+", "?", "{"]) > lazy + 1;
    pattern.contains('|') || has_several && lazy + count([")*", ")+", ")?", "){"]) > 0
}

fn spelled(function: &str, span: Span) -> Identifier {
    Identifier { typed: function.to_owned(), is_quoted: false, span }
}

fn exact_refusal(span: Span) -> SqlError {
    span.unsupported("this function of an exact number").with_sentence("Cast the number with ::float8.")
}
