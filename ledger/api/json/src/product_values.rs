//! Reads products and terms from values that another parser has produced, such as the contents of a TOML file.

use crate::agreements::read_put_deposit_product;
use crate::products::read_loan_product;
use crate::read::Object;
use crate::{FieldError, Json};
use fen_book::deposit::product::DepositProduct;
use fen_book::loan::product::Product;
use serde_json::Value;

/// Reads a loan product from the fields of `put_product`.
pub fn read_product(fields: &Value) -> Result<Product, FieldError> {
    read_single_product(fields, read_loan_product)
}

/// Reads a deposit product from the fields of `put_deposit_product`.
pub fn read_deposit_product(fields: &Value) -> Result<DepositProduct, FieldError> {
    read_single_product(fields, read_put_deposit_product)
}

fn read_single_product<T>(value: &Value, read: fn(Object) -> Result<T, FieldError>) -> Result<T, FieldError> {
    read_value(value, |json| read(Object::new(json)?))
}

/// Passes a value to one of the field readers.
pub(crate) fn read_value<T>(value: &Value, read: impl FnOnce(&Json) -> T) -> T {
    // `Json` borrows the digits of its numbers, which `Value` does not store.
    let mut numbers = Vec::new();
    collect_numbers(value, &mut numbers);
    read(&to_borrowed_json(value, &mut numbers.iter()))
}

/// Appends the digits of every number, in the order in which [`to_borrowed_json`] visits them.
fn collect_numbers(value: &Value, numbers: &mut Vec<String>) {
    match value {
        Value::Number(number) => numbers.push(number.to_string()),
        Value::Array(values) => values.iter().for_each(|value| collect_numbers(value, numbers)),
        Value::Object(fields) => fields.values().for_each(|value| collect_numbers(value, numbers)),
        Value::Null | Value::Bool(_) | Value::String(_) => {}
    }
}

fn to_borrowed_json<'a>(value: &'a Value, numbers: &mut std::slice::Iter<'a, String>) -> Json<'a> {
    match value {
        Value::Null => Json::Null,
        Value::Bool(flag) => Json::Boolean(*flag),
        Value::Number(_) => Json::Number(numbers.next().expect("every number was collected")),
        Value::String(text) => Json::Text(text.into()),
        Value::Array(values) => {
            Json::List(values.iter().map(|value| to_borrowed_json(value, numbers)).collect())
        }
        Value::Object(fields) => Json::Object(
            fields.iter().map(|(name, value)| (name.into(), to_borrowed_json(value, numbers))).collect(),
        ),
    }
}
