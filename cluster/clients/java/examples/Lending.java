import fen.client.*;
import fen.client.model.*;
import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.LocalDate;
import java.util.Objects;

/**
 * A small lending app: Lending [ADDRESSES].
 * It closes a month of business days, so run it on a test cluster: {@code FEN_ALLOW_FUTURE=1 fen dev --plaintext}.
 */
public final class Lending {
    private static final int CNY = 156, MERCHANT = 1, CURRENT_ACCOUNT = 2, PAYMENT = 10;
    private static final BigInteger PRODUCT = BigInteger.TWO;

    private final Client fen;

    private Lending(Client fen) {
        this.fen = fen;
    }

    public static void main(String[] arguments) {
        try (Client fen = Client.to(arguments.length > 0 ? arguments[0] : "127.0.0.1:7001").connect()) {
            new Lending(fen).run();
        }
    }

    private void run() {
        fen.putProduct(PutProductRequest.builder().id(PRODUCT).ledger(CNY).annualRate(new BigDecimal("12")).periods(3)
                .period(Period.builder().unit(PeriodUnit.MONTH).build()).interestAccrual(InterestAccrual.PER_PERIOD).build()).check();

        OpenedAccount borrower = createCustomer(CURRENT_ACCOUNT);
        fen.putCustomer(borrower.customerId(), PutCustomerRequest.builder().name("Chen Mei").build()).check();
        BigInteger account = borrower.accountId(), shop = createCustomer(MERCHANT).accountId();

        BigInteger loanId = Ids.nextLoan(account);
        LocalDate today = Objects.requireNonNullElse(fen.getDayEnd().businessDate(), LocalDate.of(2026, 3, 2));
        fen.disburse(DisburseRequest.builder().id(Ids.next(account)).loanId(loanId).accountId(account).productId(PRODUCT)
                .amount(Money.toMinor("900.00", 2)).effectiveOn(today).build()).check();
        Loan loan = fen.lookupLoan(loanId);
        System.out.println("Lent " + yuan(loan.drawn()) + " to " + fen.lookupCustomer(borrower.customerId()).name());
        pay(account, shop, "900.00", "Bicycle");

        Instalment first = loan.instalments().get(0);
        BigInteger due = first.due().principal().add(first.due().interest());
        fen.closeDays(CloseDaysRequest.builder().through(first.dueOn().minusDays(1)).build()).check();
        collect(loanId, due);
        pay(shop, account, "500.00", "Wages");
        collect(loanId, due);

        for (Instalment one : fen.lookupLoan(loanId).instalments()) {
            System.out.printf("Instalment %d: principal %s, interest %s, outstanding %s%n", one.n(), yuan(one.due().principal()),
                    yuan(one.due().interest()), yuan(one.outstanding().principal().add(one.outstanding().interest())));
        }
        System.out.print("Statement:");
        for (StatementRow line : fen.iterAccountStatement(account, GetAccountStatementRequest.builder().limit(2).build())) {
            System.out.print((line.transfer().creditAccountId().equals(account) ? " +" : " -") + yuan(line.transfer().amount()));
        }
        System.out.println();
    }

    private OpenedAccount createCustomer(int code) {
        return fen.createCustomer(CreateCustomerRequest.builder().id(Ids.next()).ledger(CNY).code(code).build()).check();
    }

    private void pay(BigInteger payer, BigInteger payee, String amount, String description) {
        fen.createTransfer(CreateTransferRequest.builder().id(Ids.next(payer)).debitAccountId(payer).creditAccountId(payee)
                .amount(Money.toMinor(amount, 2)).ledger(CNY).code(PAYMENT).description(description).build()).check();
    }

    private void collect(BigInteger loanId, BigInteger amount) {
        try {
            var result = fen.repay(RepayRequest.builder().id(Ids.next(loanId)).loanId(loanId).amount(amount).build(), "Monthly collection");
            if (result instanceof WriteResult.PendingApproval<?> pending) {
                System.out.println("Waiting for the approval of proposal " + pending.proposalId());
            } else {
                System.out.println("Collected " + yuan(amount));
            }
        } catch (FenException.Refused refused) {
            if (!refused.is(LoanStatus.EXCEEDS_CREDITS)) {
                throw refused;
            }
            System.out.println("Collection rejected: insufficient funds");
        }
    }

    private static BigDecimal yuan(BigInteger minor) {
        return Money.fromMinor(minor, 2);
    }
}
