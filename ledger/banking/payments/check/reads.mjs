// Uses iso20022.js to read Fen's camt.053 and to write a pain.001: `node reads.mjs STATEMENT OUT`
import { readFileSync, writeFileSync } from 'node:fs';
import { CashManagementEndOfDayReport, ISO20022 } from 'iso20022.js';

const [statement, out] = process.argv.slice(2);
// The schema allows the account servicer's name to be omitted, as Fen does, but this library requires it.
const named = readFileSync(statement, 'utf8')
  .replace('</Ccy>', '</Ccy><Svcr><FinInstnId><Othr><Id>1</Id></Othr></FinInstnId></Svcr>');
const read = CashManagementEndOfDayReport.fromXML(named);
const bank = { name: 'Bank & Sons', id: 'BANK', account: { accountNumber: '1' }, agent: { bic: 'DEUTDEFF', bankAddress: { country: 'DE' } } };
const made = new ISO20022({ initiatingParty: bank }).createSWIFTCreditPaymentInitiation([{
    type: 'swift', direction: 'credit', amount: 1000, currency: 'EUR',
    creditor: {
      name: 'Jane Smith', account: { iban: 'DE89370400440532013000' }, agent: { bic: 'DEUTDEFF' },
      address: { streetName: 'Street', townName: 'Town', postalCode: '1', country: 'DE' },
    },
}]);
writeFileSync(out, made.serialize());
console.log(JSON.stringify({
  statements: read.statements.length,
  entries: read.statements.flatMap(each => each.entries).length,
}));
