// A small lending app: lending.mjs [ADDRESSES].
// It closes a month of business days, so run it on a test cluster: `FEN_ALLOW_FUTURE=1 fen dev --plaintext`.
import { Client, LoanStatus, Refused, addDays, fromMinor, newId, newLoanId, toMinor } from "fen-client";

const [CNY, PRODUCT] = [156, 2n];
const [MERCHANT, CURRENT_ACCOUNT, PAYMENT] = [1, 2, 10];

const fen = new Client(process.argv[2] ?? "127.0.0.1:7001");

async function pay(payer: bigint, payee: bigint, amount: string, description: string): Promise<void> {
  const payment = { id: newId(payer), debit_account_id: payer, credit_account_id: payee, amount: toMinor(amount), ledger: CNY, code: PAYMENT };
  (await fen.createTransfer({ ...payment, description })).check();
}

async function collect(loan_id: bigint, amount: bigint): Promise<void> {
  try {
    const result = await fen.repay({ id: newId(loan_id), loan_id, amount }, { reason: "Monthly collection" });
    console.log(result.kind === "applied" ? `Collected ${fromMinor(amount)}` : `Waiting for the approval of proposal ${result.proposalId}`);
  } catch (error) {
    if (!(error instanceof Refused && error.status === LoanStatus.exceeds_credits)) {
      throw error;
    }
    console.log("Collection rejected: insufficient funds");
  }
}

(await fen.putProduct({
  id: PRODUCT, ledger: CNY, annual_rate: "12", periods: 3, period: { unit: "month" }, interest_accrual: "per_period",
})).check();

const { account_id: account, customer_id } = (await fen.createCustomer({ id: newId(), ledger: CNY, code: CURRENT_ACCOUNT })).check();
(await fen.putCustomer(customer_id, { name: "Chen Mei" })).check();
const { account_id: shop } = (await fen.createCustomer({ id: newId(), ledger: CNY, code: MERCHANT })).check();

const loan_id = newLoanId(account);
const effective_on = (await fen.getDayEnd()).business_date ?? "2026-03-02";
(await fen.disburse({ id: newId(account), loan_id, account_id: account, product_id: PRODUCT, amount: toMinor("900.00"), effective_on })).check();
const loan = await fen.lookupLoan(loan_id);
console.log(`Lent ${fromMinor(loan.drawn)} to ${(await fen.lookupCustomer(customer_id)).name}`);
await pay(account, shop, "900.00", "Bicycle");

const [first] = loan.instalments;
(await fen.closeDays({ through: addDays(first.due_on, -1) })).check();
await collect(loan_id, first.due.principal + first.due.interest);
await pay(shop, account, "500.00", "Wages");
await collect(loan_id, first.due.principal + first.due.interest);

for (const { n, due, outstanding } of (await fen.lookupLoan(loan_id)).instalments) {
  const left = fromMinor(outstanding.principal + outstanding.interest);
  console.log(`Instalment ${n}: principal ${fromMinor(due.principal)}, interest ${fromMinor(due.interest)}, outstanding ${left}`);
}
const amounts: string[] = [];
for await (const { transfer } of fen.iterAccountStatement(account, { limit: 2 })) {
  amounts.push(`${transfer.credit_account_id === account ? "+" : "-"}${fromMinor(transfer.amount)}`);
}
console.log("Statement:", ...amounts);
fen.close();
